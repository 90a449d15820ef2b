// How it ended that a call asked for shared limits.

/**
 * granted: by all owners. alone: limits without an owner were left to this process. refused: by an owner. unavailable: an owner was
 * missing. abandoned: the caller left.
 */
export const ASK_OUTCOMES = ['granted', 'alone', 'refused', 'unavailable', 'abandoned'] as const;
export type AskOutcome = (typeof ASK_OUTCOMES)[number];
