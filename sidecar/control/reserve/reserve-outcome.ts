// How it ended that a call asked for shared limits.

import type { RESERVE_OUTCOMES } from '../../outcomes.ts';

export type ReserveOutcome = (typeof RESERVE_OUTCOMES)[number];
