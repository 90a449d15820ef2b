// An allowed call until it is settled: recorded once, topped up while it runs, settled once.

import type { TargetEnding, WatchedCall } from '../../core/adaptive/watched-call.ts';
import { type CostVector, UNIT_INDEX } from '../../core/call/unit.ts';
import type { Chain } from '../../core/chain/chain.ts';
import { actualOf, UNSENT } from '../../core/decide/settlement.ts';
import type { GatedDecision } from './approval-port.ts';
import type { CallContext } from './call-context.ts';
import type { CallOutcome, DecidedCall, SettledCall } from './call-observer.ts';
import type { UndoMatch } from './counted-calls.ts';

/** What is known about a call when it is allowed. */
export type AllowedCallFacts = Pick<DecidedCall, 'id' | 'call' | 'waited' | 'decidingMs' | 'modelChange'> & {
  readonly cost: NonNullable<DecidedCall['charged']>['cost'];
  readonly decision: Extract<GatedDecision, { kind: 'allow' }>;
  /** Called if the call ends without having been sent. */
  readonly undo?: UndoMatch | undefined;
};

/** How a call ended, and what it used. */
export type CallSettlement = Omit<SettledCall, 'id' | 'call' | 'chain' | 'durationMs'> & {
  /** By unit. A NaN counts as the reserved amount. Undefined: everything as reserved. */
  readonly actual: CostVector | undefined;
  /** The sidecar did not see how the target answered, so adaptive limits learn nothing from the call. */
  readonly isUnseen?: boolean;
};

const TARGET_ENDINGS: Readonly<Record<CallOutcome, TargetEnding>> = {
  complete: 'served',
  'upstream-broken': 'failed',
  'upstream-failed': 'failed',
  'client-abort': 'left',
  shutdown: 'left',
};

/** The reservation of one call. It refers to neither request nor response, so it may live longer than they do. */
export class AllowedCall {
  /** Set if a limit of the call adapts to its target. `settle` and `abandon` end it. */
  readonly watched: WatchedCall | undefined;
  readonly #context: Pick<CallContext, 'governor' | 'observer' | 'clock'>;
  readonly #facts: AllowedCallFacts;
  readonly #allowedAtMs: number;
  #isRecorded = false;

  constructor(context: Pick<CallContext, 'governor' | 'observer' | 'clock'>, facts: AllowedCallFacts) {
    this.#context = context;
    this.#facts = facts;
    this.#allowedAtMs = context.clock.nowMs();
    const { call, decision, cost } = facts;
    this.watched = context.governor.adaptive.watch(call, decision.chain, cost, this.#allowedAtMs);
  }

  /** The decision id. */
  get id(): string {
    return this.#facts.id;
  }

  get call(): DecidedCall['call'] {
    return this.#facts.call;
  }

  /** How long the call was held, in milliseconds. */
  get heldMs(): number {
    return this.#facts.waited.heldMs;
  }

  /** The output cap in tokens that must be sent with the call; undefined if the call may go out unchanged. */
  get outputCap(): number | undefined {
    return this.#facts.decision.cap?.tokens;
  }

  get modelChange(): DecidedCall['modelChange'] {
    return this.#facts.modelChange;
  }

  /** The limits that the call was charged to. */
  get chain(): Chain {
    return this.#facts.decision.chain;
  }

  /** The time since the call was allowed. */
  get ranMs(): number {
    return this.#context.clock.nowMs() - this.#allowedAtMs;
  }

  /** Records the decision, at most once. Call it after the call is sent, so that recording adds no latency. */
  record(): void {
    if (this.#isRecorded) return;
    this.#isRecorded = true;
    const { observer, governor } = this.#context;
    const { id, call, cost, waited, decidingMs, decision } = this.#facts;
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

  /** Reports the use so far, and the amounts to hold under learned limits. Renews the reservation. */
  topUp(usedSoFar: CostVector, held?: CostVector): void {
    this.#context.governor.topUp(this.#facts.decision.reservation, usedSoFar, held);
  }

  /** Renews the reservation without changing its amounts. */
  renew(): void {
    this.topUp(actualOf({ kind: 'counted' }));
  }

  /** Settles the reservation as reserved after `ttlMs`, unless it is topped up or renewed before. */
  expireAfter(ttlMs: number): void {
    this.#context.governor.renew(this.#facts.decision.reservation, ttlMs);
  }

  /** Ends the call. Call either this or `abandon`, once. The call is recorded even if its reservation has expired. */
  settle(use: CallSettlement): void {
    this.record();
    const { governor, observer } = this.#context;
    const { id, call, decision } = this.#facts;
    const durationMs = this.ranMs;
    const ending = use.isUnseen ? 'left' : TARGET_ENDINGS[use.outcome];
    this.watched?.end(ending, use.actual, this.#allowedAtMs + durationMs);
    governor.settle(decision.reservation, use.actual);
    if (use.actual?.[UNIT_INDEX.Requests] === 0) this.#facts.undo?.();
    observer.settled({ ...use, id, call, chain: decision.chain, durationMs });
  }

  /** Ends a call that was never made, and whose caller never learned that it was allowed. Charges nothing. */
  abandon(): void {
    const { governor, observer } = this.#context;
    const { id, call, waited, decision } = this.#facts;
    this.watched?.end('left', undefined, this.#context.clock.nowMs());
    governor.settle(decision.reservation, UNSENT);
    this.#facts.undo?.();
    decision.giveBack?.();
    observer.abandoned({ id, call, revision: governor.revision, waited });
  }
}
