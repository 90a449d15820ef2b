// The state of one undecided call: what it waits for, how long it has waited, and what owners have granted it.

import type { DecideRequest, SharedTerms } from '../../core/chain/decide-request.ts';
import { deductWait } from '../../core/chain/hold-policy.ts';
import type { FinalDecision } from '../../core/decide/decision.ts';
import { lowerOutput } from '../../core/decide/output-cap.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { memberIdOf } from '../../core/key/member-rules.ts';
import { GRANT_MS } from '../../core/lease/protocol/safety.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { SharedGrant, SharedReply } from './shared-limits.ts';
import type { Waited } from './waited.ts';

/** A call that is waiting for a decision. Times are whole milliseconds on the monotonic clock. */
export class WaitingCall {
  readonly decided: (decision: FinalDecision, waited: Waited) => void;
  /** The ids of all rules under which the call has sent a reserve request. */
  readonly sharedRules = new Set<string>();
  #grants: SharedGrant[] = [];
  /** The rules that `grants` cover. */
  #granted: readonly LimitRule[] = [];
  /** The time at which the oldest of `grants` arrived. */
  #grantedMs = 0;
  /** The rules whose grants were returned during a hold. */
  #releasedRules: readonly LimitRule[] = [];
  #shadow: Denial | undefined;
  #heldSinceMs = 0;
  #heldBy: LimitRule | undefined;
  readonly #sinceMs: number;
  #request: DecideRequest;
  #ownerWaitMs = 0;
  #sentAtMs: number | undefined;
  #stop: (() => void) | undefined;

  constructor(request: DecideRequest, decided: WaitingCall['decided'], nowMs: number) {
    this.#request = request;
    this.decided = decided;
    this.#sinceMs = nowMs;
  }

  /** The request to decide, updated with the owners' replies so far. */
  get request(): DecideRequest {
    return this.#request;
  }

  /** The reservations that owners granted for the call. */
  get grants(): readonly SharedGrant[] {
    return this.#grants;
  }

  /** Adds an owner's Shadow denial to the decision, unless it already has one. */
  withShadow(decision: FinalDecision): FinalDecision {
    if (decision.kind === 'deny' || this.#shadow === undefined) return decision;
    return { ...decision, shadow: decision.shadow ?? this.#shadow };
  }

  /** Starts a new wait. `stop` cancels it. */
  waitsFor(stop: () => void): void {
    this.#stop = stop;
  }

  /** Lowers the call's output cap to `tokens`, the amount that was granted locally or by owners. */
  lower(tokens: number): void {
    this.#request = lowerOutput(this.#request, tokens);
  }

  /** Records that a reserve request was sent to the owners of these rules. */
  sentToOwners(rules: readonly LimitRule[], nowMs: number): void {
    for (const { id } of rules) this.sharedRules.add(id);
    this.#sentAtMs = nowMs;
  }

  /** Records the reply from the owners of these rules. */
  recordReply(reply: SharedReply, rules: readonly LimitRule[], nowMs: number): void {
    const tookMs = nowMs - (this.#sentAtMs ?? nowMs);
    this.#sentAtMs = undefined;
    this.#ownerWaitMs += Math.max(0, tookMs - reply.heldMs);
    if (reply.kind === 'denied') return;
    if (this.#grants.length === 0) this.#grantedMs = nowMs;
    this.#grants.push(reply.grant);
    this.#shadow ??= reply.shadow;
    this.#granted = [...this.#granted, ...rules.filter((rule) => !reply.alone.includes(rule))];
    const { hold, terms } = this.#request;
    this.#request = {
      ...this.#request,
      hold: deductWait(hold, tookMs),
      terms: toTerms(terms, rules, reply),
    };
    this.lower(reply.outputCap);
    // If an earlier grant expired while this owner held the call, release all grants and reserve at all owners again.
    if (nowMs >= this.#grantedMs + GRANT_MS) this.releaseGrantsForHold(undefined, nowMs);
  }

  /**
   * Releases the owners' grants, because the local limit `heldBy` is holding the call. An owner counts a grant as used
   * immediately, and its bucket starts to refill. Using the grant later would therefore exceed the limit by the
   * refilled amount.
   */
  releaseGrantsForHold(heldBy: LimitRule | undefined, nowMs: number): void {
    this.#heldBy ??= heldBy;
    this.release();
    this.#grants = [];
    this.#shadow = undefined;
    this.#releasedRules = [...this.#releasedRules, ...this.#granted];
    this.#granted = [];
    this.#heldSinceMs = nowMs;
  }

  /**
   * Returns the rules that must be reserved again because their grants were released during a hold. Clears the list.
   */
  drainReleasedRules(nowMs: number): readonly LimitRule[] {
    const rules = this.#releasedRules;
    if (rules.length === 0) return rules;
    this.#releasedRules = [];
    const hold = deductWait(this.#request.hold, nowMs - this.#heldSinceMs);
    this.#request = { ...this.#request, hold };
    return rules;
  }

  /** Ends the wait with this decision. */
  conclude(decision: FinalDecision, nowMs: number): void {
    this.#stop = undefined;
    this.decided(decision, this.waited(nowMs));
  }

  /** Cancels the wait if it is still pending, and returns its duration. */
  giveUp(nowMs: number): Waited {
    const stop = this.#stop;
    this.#stop = undefined;
    stop?.();
    if (stop !== undefined) this.release();
    return this.waited(nowMs);
  }

  /** Returns the grants to their owners, because the call will not be sent. */
  release(): void {
    for (const grant of this.#grants) grant.settle(UNSENT);
  }

  /** How long the call has waited so far. */
  waited(nowMs: number): Waited {
    const askedMs = this.#ownerWaitMs + nowMs - (this.#sentAtMs ?? nowMs);
    return { askedMs, heldMs: nowMs - this.#sinceMs - askedMs, heldBy: this.#heldBy };
  }
}

/** Returns the `earlier` terms, merged with the owners' reply for these rules. */
export function toTerms(
  earlier: SharedTerms | undefined,
  requested: readonly LimitRule[],
  { alone, whole }: Extract<SharedReply, { kind: 'granted' }>,
): SharedTerms {
  const known = earlier?.kind === 'granted' ? earlier : undefined;
  const rules = new Set(known?.rules);
  const own = new Set(known?.alone);
  for (const rule of requested) rules.add(memberIdOf(rule));
  // Any grant that these rules had before a hold has since been released.
  for (const rule of alone) rules.delete(memberIdOf(rule));
  for (const rule of whole) own.add(memberIdOf(rule));
  return { kind: 'granted', rules, alone: own };
}
