// How long a call may be held instead of denied. A front end derives this from the client's timeout and passes it to
// the decider with the call.

import type { LimitRule } from '../policy/plan.ts';

/**
 * The client's constraints on a hold. Each limit has its own bounds as well: a normal hold lasts at most its
 * `maxWaitMs`, and an extended hold at most its `maxEndWaitMs`. The two are equal if the limit sets `onLimit.maxWait`.
 */
export type HoldPolicy = {
  /** The longest hold of any kind that the client's timeout allows. With 0, the call is never held. */
  readonly maxHoldMs: number;
  /** Allows an extended hold while the call waits for running calls to end, or is a retry that arrived on time. */
  readonly hasKnownTimeout?: boolean | undefined;
  /**
   * Allows an extended hold regardless of what the call waits for. Set for clients that announce a deadline, drop a
   * denied call, or sleep without informing the user.
   */
  readonly prefersHold?: boolean | undefined;
  /** A further bound on extended holds, for a client whose timeout is assumed rather than announced. */
  readonly maxExtendedHoldMs?: number | undefined;
  /** The longest wait for a person's approval, including any holds. If omitted, a timeout is assumed. */
  readonly maxApprovalWaitMs?: number | undefined;
  /**
   * How long the request has already been held. This has been deducted from the client's bounds, but must still be
   * deducted from each limit's.
   */
  readonly alreadyHeldMs?: number | undefined;
};

/** The call is allowed or denied immediately. */
export const NO_HOLD: HoldPolicy = { maxHoldMs: 0 };

/** Returns the policy, or a reserve request, with `waitedMs` deducted from its longest hold. */
export function deductWait<Hold extends HoldPolicy>(hold: Hold, waitedMs: number): Hold {
  return { ...hold, maxHoldMs: Math.max(0, hold.maxHoldMs - waitedMs) };
}

/** The longest extended hold that the client allows. It also bounds waits for rules and owners. */
export function longestHoldMs({ maxHoldMs, maxExtendedHoldMs = maxHoldMs }: HoldPolicy): number {
  return Math.min(maxHoldMs, maxExtendedHoldMs);
}

/** How long this limit may still hold the call. An extended hold is never shorter than a normal one. */
export function longestWaitMs(
  { maxWaitMs, maxEndWaitMs }: Pick<LimitRule, 'maxWaitMs' | 'maxEndWaitMs'>,
  { maxExtendedHoldMs = Number.POSITIVE_INFINITY, alreadyHeldMs = 0 }: HoldPolicy,
  isExtended: boolean,
): number {
  const extendedMs = isExtended ? Math.min(maxEndWaitMs - alreadyHeldMs, maxExtendedHoldMs) : 0;
  return Math.max(0, maxWaitMs - alreadyHeldMs, extendedMs);
}
