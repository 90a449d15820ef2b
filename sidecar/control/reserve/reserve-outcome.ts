// How it ended that a call asked for shared limits.

import type { ASK_OUTCOMES } from '../../outcomes.ts';

export type AskOutcome = (typeof ASK_OUTCOMES)[number];
