// Callers that obey Retry-After, in virtual time: each is denied, waits the announced time, and retries.

import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import { SidecarShares } from '../../../core/lease/sidecar/sidecar-shares.ts';
import type { LimitRule, ToolRule } from '../../../core/policy/plan.ts';
import type { HeldCall } from '../../../core/queue/hold-queue.ts';
import { costOf, createCall } from '../sample-rules.ts';

/** One caller. `returnsAfterMs` turns the announced wait into the actual retry delay. */
export type Caller = {
  readonly amount: number;
  readonly hash: number;
  returnsAfterMs(waitMs: number): number;
};

/** The outcome for one caller. */
export type Journey = { refusals: number; passedMs: number; readonly announcedMs: number[] };

/** A decider with these rules and room for every key. */
export function createDecider(
  rules: readonly LimitRule[],
  tools: readonly ToolRule[] = [],
  supportsShares = false,
): Decider<SidecarShares> {
  const decider = new Decider(
    { maxBuckets: 10_000, maxKeysPerAgent: 10_000, maxChains: 1_000 },
    {},
    supportsShares ? SidecarShares : undefined,
  );
  decider.apply({ revision: 1, rules, tools }, 0);
  return decider;
}

/** A token request from the caller with this number. */
export function tokenRequest(
  amount: number,
  hash: number,
  given: Partial<DecideRequest> = {},
): DecideRequest {
  return {
    call: createCall(),
    cost: costOf({ Requests: 1, TotalTokens: amount, Concurrency: 1 }),
    metering: 'complete',
    hold: { maxHoldMs: 0 },
    callerHash: () => hash,
    ...given,
  };
}

/** The allowed call; throws on any other decision. */
export function allowedOf(decision: Decision): Extract<Decision, { kind: 'allow' }> {
  if (decision.kind !== 'allow') throw new Error(`not admitted but ${decision.kind}`);
  return decision;
}

/** The announced wait; undefined if the call was allowed. */
export function waitOf(decision: Decision): number | undefined {
  if (decision.kind === 'deny') return decision.denial.waitMs;
  if (decision.kind !== 'allow') throw new Error(`neither admitted nor refused but ${decision.kind}`);
  return undefined;
}

/** All callers arrive together at 0. Denied callers retry on time, until all have passed. */
export function sendTogether(decider: Decider, callers: readonly Caller[]): Journey[] {
  const crowd = new Crowd(decider, callers);
  while (crowd.next());
  return crowd.journeys;
}

type Due = { readonly at: number; readonly atMs: number };

/** Pending callers in virtual time. */
class Crowd {
  readonly journeys: Journey[];
  readonly #decider: Decider;
  readonly #callers: readonly Caller[];
  readonly #held = new Map<HeldCall, number>();
  #due: Due[];

  constructor(decider: Decider, callers: readonly Caller[]) {
    this.#decider = decider;
    this.#callers = callers;
    this.#due = callers.map((_, at) => ({ at, atMs: 0 }));
    this.journeys = callers.map(() => ({ refusals: 0, passedMs: 0, announcedMs: [] }));
  }

  /** Advances to the next event. Returns false once all callers have been allowed. */
  next(): boolean {
    const nowMs = Math.min(this.#decider.nextWakeMs(), ...this.#due.map(({ atMs }) => atMs));
    if (nowMs === Number.POSITIVE_INFINITY) return false;
    if (nowMs > 1e14) throw new Error('somebody never passes');
    this.#step(Math.max(nowMs, 0));
    return true;
  }

  #step(nowMs: number): void {
    for (const { held, decision } of this.#decider.wake(nowMs)) {
      const at = this.#held.get(held);
      if (at === undefined) throw new Error('nobody waits for this decision');
      this.#held.delete(held);
      this.#decided(at, decision, nowMs);
    }
    const coming = this.#due.filter(({ atMs }) => atMs <= nowMs);
    this.#due = this.#due.filter(({ atMs }) => atMs > nowMs);
    for (const { at } of coming) {
      const { amount, hash } = this.#callers[at] as Caller;
      const maxHoldMs = 60_000;
      const decision = this.#decider.decide(tokenRequest(amount, hash, { hold: { maxHoldMs } }), nowMs);
      if (decision.kind === 'hold') this.#held.set(decision.held, at);
      else this.#decided(at, decision, nowMs);
    }
  }

  #decided(at: number, decision: Decision, nowMs: number): void {
    const journey = this.journeys[at] as Journey;
    if (decision.kind === 'allow') {
      journey.passedMs = nowMs;
      return;
    }
    const waitMs = waitOf(decision) ?? 0;
    journey.refusals += 1;
    journey.announcedMs.push(nowMs + waitMs);
    this.#due.push({ at, atMs: nowMs + (this.#callers[at] as Caller).returnsAfterMs(waitMs) });
  }
}
