// How long a request may wait inside the sidecar, given its client's timeout.

import { type HoldPolicy, longestHoldMs } from '../../core/chain/hold-policy.ts';

/** The maximum hold time. It also applies if the client's timeout is unknown. */
export const MAX_HOLD_MS = 60_000;

/** The policy for a client whose timeout is unknown. */
export const DEFAULT_HOLD: HoldPolicy = { maxHoldMs: MAX_HOLD_MS };

/** The fraction of the client's timeout for which a call may be held. */
const DEADLINE_SHARE = 0.25;

/**
 * A wait for approval must leave this much of the client's timeout for the call itself. This margin does not shorten a
 * regular hold.
 */
const MIN_REMAINING_MS = 60_000;

const MAX_APPROVAL_WAIT_MS = 600_000;
export const MAX_BUDGET_WAIT_MS = 300_000;

/**
 * The longest wait for approval if the client times out after `timeoutMs`. It can exceed a regular hold, because
 * approvers need minutes to respond. It leaves the client `DEADLINE_SHARE` of its timeout and at least
 * `MIN_REMAINING_MS`, but is never shorter than a regular hold.
 */
export function approvalWaitBoundMs(timeoutMs: number): number {
  const mostMs = Math.min(
    MAX_APPROVAL_WAIT_MS,
    timeoutMs * (1 - DEADLINE_SHARE),
    timeoutMs - MIN_REMAINING_MS,
  );
  return Math.max(holdBoundMs(timeoutMs), Math.floor(mostMs));
}

/**
 * The longest wait for running calls under a budget if the client times out after `timeoutMs`. The other half is left
 * for the call itself, because a response that arrives too late is billed and lost.
 */
export function budgetWaitBoundMs(timeoutMs: number): number {
  return Math.max(0, Math.floor(Math.min(MAX_BUDGET_WAIT_MS, timeoutMs / 2)));
}

/**
 * The longest hold in whole milliseconds if the client times out after `timeoutMs`. Pass Infinity if that is unknown.
 */
export function holdBoundMs(timeoutMs: number): number {
  return Math.max(0, Math.floor(Math.min(MAX_HOLD_MS, timeoutMs * DEADLINE_SHARE)));
}

/**
 * The timeout to assume if a client is unknown and announces no timeout. All tested clients wait at least this long.
 */
export const ASSUMED_TIMEOUT_MS = 20_000;

/**
 * What a request waits for:
 * - disk: a write of its own usage
 * - limit: capacity under a limit, or the reply of its owner
 * - lookup: one reply from a store
 * - person: a person's verdict
 * - rule: a delay imposed by a rule
 */
export type WaitKind = 'disk' | 'limit' | 'lookup' | 'person' | 'rule';

/** The maximum time that a request may wait for approval, if it has not waited yet. */
export function longestApprovalWaitMs({ maxHoldMs, maxApprovalWaitMs }: HoldPolicy): number {
  return maxApprovalWaitMs ?? Math.min(maxHoldMs, ASSUMED_TIMEOUT_MS);
}

/**
 * Converts a model call's hold policy into the policy for the tool calls in its response. The result prefers holding to
 * denying, and treats an assumed client timeout as known.
 */
export function toToolCallHold(hold: HoldPolicy): HoldPolicy {
  const { maxHoldMs, hasKnownTimeout } = hold;
  const { maxExtendedHoldMs = hasKnownTimeout ? maxHoldMs : ASSUMED_TIMEOUT_MS } = hold;
  const { maxApprovalWaitMs = maxExtendedHoldMs } = hold;
  return { maxHoldMs, hasKnownTimeout: true, prefersHold: true, maxExtendedHoldMs, maxApprovalWaitMs };
}

/**
 * Tracks the total wait time of a request.
 *
 * Invariant: excluding waits for approval, the total is at most `maxHoldMs`, or `maxBudgetWaitMs` if the request has
 * waited under a budget. Including them, it is at most the larger of that bound and `maxApprovalWaitMs`. The request
 * exceeds these bounds only to wait for a reply that is already in flight.
 */
export class Deadline {
  readonly #process: { readonly isDraining: boolean };
  #heldMs = 0;
  #approvalWaitMs = 0;

  /** Once `process.isDraining` is true, requests are no longer held. */
  constructor(process: { readonly isDraining: boolean }) {
    this.#process = process;
  }

  add(waitsFor: WaitKind, ms: number): void {
    if (waitsFor === 'person' || waitsFor === 'lookup') this.#approvalWaitMs += ms;
    else this.#heldMs += ms;
  }

  /** Returns a copy of the hold policy with the time already waited subtracted from its limits. */
  remaining(hold: HoldPolicy): HoldPolicy {
    // Most requests never wait, and need no copy.
    if (this.#heldMs === 0 && this.#approvalWaitMs === 0 && !this.#process.isDraining) return hold;
    return {
      ...hold,
      maxHoldMs: this.#remainingUnder(hold.maxHoldMs, hold),
      maxExtendedHoldMs: hold.maxExtendedHoldMs && this.#remainingUnder(hold.maxExtendedHoldMs, hold),
      maxBudgetWaitMs: hold.maxBudgetWaitMs && this.#remainingUnder(hold.maxBudgetWaitMs, hold),
      alreadyHeldMs: this.#heldMs,
    };
  }

  /** How much longer a rule may hold the request. This does not apply to limits. */
  remainingForRule(hold: HoldPolicy): number {
    return this.#remainingUnder(longestHoldMs(hold), hold);
  }

  /** How much longer the request may wait for approval. */
  remainingForApproval(hold: HoldPolicy): number {
    return this.#remainingMs(longestApprovalWaitMs(hold) - this.#approvalWaitMs);
  }

  /** The time remaining under one of the policy's hold limits. */
  #remainingUnder(boundMs: number, { maxApprovalWaitMs = 0 }: HoldPolicy): number {
    return this.#remainingMs(Math.min(boundMs, Math.max(boundMs, maxApprovalWaitMs) - this.#approvalWaitMs));
  }

  #remainingMs(ms: number): number {
    return this.#process.isDraining ? 0 : Math.max(0, ms - this.#heldMs);
  }
}
