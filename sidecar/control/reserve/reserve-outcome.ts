// The ways in which a call's reserve requests can end.

import type { RESERVE_OUTCOMES } from '../../call/outcomes.ts';

export type ReserveOutcome = (typeof RESERVE_OUTCOMES)[number];
