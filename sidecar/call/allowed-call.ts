// An allowed call until it is settled: recorded once, topped up while it runs, settled once.

import type { TargetEnding, WatchedCall } from '../../core/adaptive/watched-call.ts';
import { type CostVector, UNIT_INDEX } from '../../core/call/unit.ts';
import type { Chain } from '../../core/chain/chain.ts';
import { actualOf, UNSENT } from '../../core/decide/settlement.ts';
import type { GatedDecision } from './approval-port.ts';
import type { CallContext } from './call-context.ts';
import type { CallOutcome, DecidedCall, SettledCall } from './call-observer.ts';
import type { Undo } from './counted-calls.ts';

/** What is known of a call when it is allowed. */
export type Admission = Pick<DecidedCall, 'id' | 'call' | 'waited' | 'decidingMs' | 'modelChange'> & {
  readonly cost: NonNullable<DecidedCall['charged']>['cost'];
  readonly decision: Extract<GatedDecision, { kind: 'allow' }>;
  /** Called if it ends without having been sent. */
  readonly undo?: Undo | undefined;
};

/** How a call ended, and what it used. */
export type CallUse = Omit<SettledCall, 'id' | 'call' | 'chain' | 'durationMs'> & {
  /** By unit; what is not a number counts as reserved. Undefined: all as reserved. */
  readonly actual: CostVector | undefined;
};

const TARGET_ENDINGS: Readonly<Record<CallOutcome, TargetEnding>> = {
  complete: 'served',
  'upstream-broken': 'failed',
  'upstream-failed': 'failed',
  'client-abort': 'left',
  shutdown: 'left',
};

/** What one call has reserved. It holds nothing of the request and of the answer, so that it may live longer than they do. */
export class AllowedCall {
  /** Undefined unless a limit of it adapts to its target. It is ended here. */
  readonly watched: WatchedCall | undefined;
  readonly #context: Pick<CallContext, 'governor' | 'observer' | 'clock'>;
  readonly #admission: Admission;
  readonly #allowedAtMs: number;
  #isRecorded = false;

  constructor(context: Pick<CallContext, 'governor' | 'observer' | 'clock'>, admission: Admission) {
    this.#context = context;
    this.#admission = admission;
    this.#allowedAtMs = context.clock.nowMs();
    const { call, decision, cost } = admission;
    this.watched = context.governor.adaptive.watch(call, decision.chain, cost, this.#allowedAtMs);
  }

  /** Of the decision. */
  get id(): string {
    return this.#admission.id;
  }

  get call(): DecidedCall['call'] {
    return this.#admission.call;
  }

  /** How long it waited, in milliseconds. */
  get heldMs(): number {
    return this.#admission.waited.heldMs;
  }

  /** Output tokens that it must be sent with as its cap; undefined where it may go out as it came. */
  get outputCap(): number | undefined {
    return this.#admission.decision.cap?.tokens;
  }

  get modelChange(): DecidedCall['modelChange'] {
    return this.#admission.modelChange;
  }

  /** The limits that it was charged to. */
  get chain(): Chain {
    return this.#admission.decision.chain;
  }

  /** Since it was allowed. */
  get ranMs(): number {
    return this.#context.clock.nowMs() - this.#allowedAtMs;
  }

  /** Records that it was allowed, once. Best called when the call is on its way: nobody waits for it then. */
  record(): void {
    if (this.#isRecorded) return;
    this.#isRecorded = true;
    const { observer, governor } = this.#context;
    const { id, call, cost, waited, decidingMs, decision } = this.#admission;
    const charged = { chain: decision.chain, cost };
    const { revision } = governor;
    observer.decided({
      id,
      call,
      revision,
      denial: undefined,
      charged,
      shadow: decision.shadow,
      waited,
      decidingMs,
      outputCap: this.outputCap,
      modelChange: this.modelChange,
    });
  }

  /** What it has used so far, and what it is to hold under learned limits. The reservation lives on. */
  topUp(usedSoFar: CostVector, held?: CostVector): void {
    this.#context.governor.topUp(this.#admission.decision.reservation, usedSoFar, held);
  }

  /** It is not over: the reservation lives on as it is. */
  renew(): void {
    this.topUp(actualOf({ kind: 'counted' }));
  }

  /** It ends as reserved so long after now unless there is news of it. */
  expireAfter(ttlMs: number): void {
    this.#context.governor.renew(this.#admission.decision.reservation, ttlMs);
  }

  /** Ends it. To be called once, unless it is abandoned. A reservation that has expired is recorded all the same. */
  settle(use: CallUse): void {
    this.record();
    const { governor, observer } = this.#context;
    const { id, call, decision } = this.#admission;
    const durationMs = this.ranMs;
    this.watched?.end(TARGET_ENDINGS[use.outcome], use.actual, this.#allowedAtMs + durationMs);
    governor.settle(decision.reservation, use.actual);
    if (use.actual?.[UNIT_INDEX.Requests] === 0) this.#admission.undo?.();
    observer.settled({ ...use, id, call, chain: decision.chain, durationMs });
  }

  /** It was never made, and its caller does not know that it was allowed: nothing is charged. Instead of `settle`. */
  abandon(): void {
    const { governor, observer } = this.#context;
    const { id, call, waited, decision } = this.#admission;
    this.watched?.end('left', undefined, this.#context.clock.nowMs());
    governor.settle(decision.reservation, UNSENT);
    this.#admission.undo?.();
    decision.giveBack?.();
    observer.abandoned({ id, call, revision: governor.revision, waited });
  }
}
