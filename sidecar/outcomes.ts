// The outcomes that metrics and the decision log name.

/**
 * granted: by all owners. alone: limits without an owner were left to this process. refused: by an owner. unavailable: an owner was
 * missing. abandoned: the caller left.
 */
export const RESERVE_OUTCOMES = ['granted', 'alone', 'refused', 'unavailable', 'abandoned'] as const;

/**
 * allow = admitted at once, hold = admitted after it was held, deny = refused, shadow = admitted, though an enforced
 * limit would have refused it, aborted = its caller left while it was held.
 */
export const DECISION_OUTCOMES = ['allow', 'hold', 'deny', 'shadow', 'aborted'] as const;

/** What is said of one call in the end. */
export const SETTLE_OUTCOMES = ['ok', 'failed', 'aborted'] as const;
