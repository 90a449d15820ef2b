// The outcome values that appear in metrics and in the decision log.

/**
 * The outcomes of reserving at the owners of shared limits.
 * - granted: all owners allowed the call.
 * - alone: this process enforced the limits whose owner was unavailable.
 * - refused: an owner denied the call.
 * - unavailable: the call was denied because an owner was unavailable.
 * - abandoned: the caller disconnected.
 */
export const RESERVE_OUTCOMES = ['granted', 'alone', 'refused', 'unavailable', 'abandoned'] as const;

/**
 * The outcomes of a decision.
 * - allow: allowed immediately.
 * - hold: allowed after it was held.
 * - deny: denied.
 * - shadow: allowed, but a Shadow policy would have denied it.
 * - aborted: the caller disconnected while the call was held.
 */
export const DECISION_OUTCOMES = ['allow', 'hold', 'deny', 'shadow', 'aborted'] as const;

export type DecisionOutcome = (typeof DECISION_OUTCOMES)[number];

/** How an allowed call ended. */
export const SETTLE_OUTCOMES = ['ok', 'failed', 'aborted'] as const;

/**
 * Why a gateway rejected a credential. `cap_not_recorded` means that the cap of a valid caller could not be stored,
 * `caps_full` that there is no room for it, and
 * `revocations_unknown` that the gateway has yet to get its key records.
 */
export const AUTH_FAILURES = [
  'missing',
  'unknown_key',
  'invalid',
  'certificate',
  'revoked',
  'cap_not_recorded',
  'caps_full',
  'revocations_unknown',
] as const;
