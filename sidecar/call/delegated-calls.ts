// Calls that an agent makes for the agents that called it. Such a call is decided once for the agent and once for each
// payer, one after the other. It is allowed only if all allow it, and no bucket is charged twice (ADR 60).

import type { Call } from '../../core/call/call.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ReservationId } from '../../core/chain/engine.ts';
import type { FinalDecision } from '../../core/decide/decision.ts';
import { lowerOutput } from '../../core/decide/output-cap.ts';
import { bucketIdOf, toPayerCall, toPayerDenial } from '../../core/decide/payer-call.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import { AT_ONCE, type Waited } from './waited.ts';
import type { Hold } from './waiting-calls.ts';

type Decided = (decision: FinalDecision, waited: Waited) => void;
type Allowed = Extract<FinalDecision, { kind: 'allow' }>;

/** What the governor does for one identity of a call. */
type DelegationPorts = {
  decide(request: DecideRequest, decided: Decided): FinalDecision | Hold;
  /** Ends the reservation of a call that is not sent. */
  release(reservation: ReservationId): void;
  /** The active rules, delegated ones included. */
  rules(): readonly LimitRule[];
  stopOf(call: Call): Denial | undefined;
};

const NO_RESERVATIONS: readonly ReservationId[] = [];

export class DelegatedCalls {
  readonly #ports: DelegationPorts;
  /** The reservations of the payers, by that of the agent. */
  readonly #ofPayers = new Map<ReservationId, readonly ReservationId[]>();

  constructor(ports: DelegationPorts) {
    this.#ports = ports;
  }

  /** Like `Governor.decide`. The decision has the agent's own reservation and chain. */
  decide(request: DecideRequest, decided: Decided): FinalDecision | Hold {
    const call = new DelegatedCall(this.#ports, request, decided, (own, others) =>
      this.#ofPayers.set(own, others),
    );
    return call.goOn() ?? call;
  }

  /** The reservations that must be topped up, renewed and settled together with this one. */
  besides(reservation: ReservationId): readonly ReservationId[] {
    return this.#ofPayers.size === 0 ? NO_RESERVATIONS : (this.#ofPayers.get(reservation) ?? NO_RESERVATIONS);
  }

  /** Like `besides`, for a reservation that ends. */
  take(reservation: ReservationId): readonly ReservationId[] {
    const others = this.besides(reservation);
    if (others !== NO_RESERVATIONS) this.#ofPayers.delete(reservation);
    return others;
  }

  /** Has `charge` charge a call for the agent and for each payer. It returns the rules that it has charged. */
  chargeAll(call: Call, charge: (call: Call) => readonly LimitRule[]): void {
    const charged = new Set(charge(call).map((rule) => bucketIdOf(rule, call)));
    for (const payer of call.delegation?.payers ?? []) {
      const paid = toPayerCall(call, payer, this.#ports.rules(), charged);
      for (const rule of charge(paid)) charged.add(bucketIdOf(rule, paid));
    }
  }
}

/** One call until all have allowed it, or one has denied it. */
class DelegatedCall implements Hold {
  readonly #ports: DelegationPorts;
  readonly #decided: Decided;
  readonly #link: (own: ReservationId, others: readonly ReservationId[]) => void;
  /** The agent's own decision first. */
  readonly #allowed: Allowed[] = [];
  readonly #charged = new Set<string>();
  #request: DecideRequest;
  #waited = AT_ONCE;
  #hold: Hold | undefined;

  constructor(
    ports: DelegationPorts,
    request: DecideRequest,
    decided: Decided,
    link: (own: ReservationId, others: readonly ReservationId[]) => void,
  ) {
    this.#ports = ports;
    this.#request = request;
    this.#decided = decided;
    this.#link = link;
  }

  /** Decides for the next identities. Undefined if one of them must wait. */
  goOn(): FinalDecision | undefined {
    for (let call = this.#nextCall(); call !== undefined; call = this.#nextCall()) {
      const { heldMs, askedMs } = this.#waited;
      const maxHoldMs = Math.max(0, this.#request.maxHoldMs - heldMs - askedMs);
      const asked = call;
      const decision = this.#ports.decide({ ...this.#request, call, maxHoldMs }, (later, waited) => {
        this.#hold = undefined;
        this.#waited = sumOf(this.#waited, waited);
        const final = this.#take(asked, later) ?? this.goOn();
        if (final !== undefined) this.#decided(final, this.#waited);
      });
      if (!('kind' in decision)) {
        this.#hold = decision;
        return undefined;
      }
      const denied = this.#take(call, decision);
      if (denied !== undefined) return denied;
    }
    return this.#conclude();
  }

  giveUp(): Waited | undefined {
    const waited = this.#hold?.giveUp();
    if (waited === undefined) return undefined;
    this.#release();
    return sumOf(this.#waited, waited);
  }

  #nextCall(): Call | undefined {
    const { call } = this.#request;
    if (this.#allowed.length === 0) return call;
    const payer = call.delegation?.payers[this.#allowed.length - 1];
    return payer && toPayerCall(call, payer, this.#ports.rules(), this.#charged);
  }

  /** Returns the final decision if this one is a denial. */
  #take(call: Call, decision: FinalDecision): FinalDecision | undefined {
    if (decision.kind === 'deny') {
      const isOfPayer = this.#allowed.length > 0 && decision.denial.reason !== 'STOPPED';
      return this.#deny(isOfPayer ? toPayerDenial(decision.denial) : decision.denial);
    }
    this.#allowed.push(decision);
    for (const rule of decision.chain.rules) this.#charged.add(bucketIdOf(rule, call));
    if (decision.cap !== undefined) this.#request = lowerOutput(this.#request, decision.cap.tokens);
    return undefined;
  }

  #conclude(): FinalDecision {
    // A stop of the agent itself may have arrived while the call waited as a payer's.
    const stop = this.#ports.stopOf(this.#request.call);
    if (stop !== undefined) return this.#deny(stop);
    const [own, ...others] = this.#allowed;
    if (own === undefined) throw new Error('a delegated call was allowed without a decision');
    this.#link(
      own.reservation,
      others.map(({ reservation }) => reservation),
    );
    // Each cap is at most the one before it.
    const cap = this.#allowed.findLast((each) => each.cap !== undefined)?.cap;
    return { ...own, cap, shadow: this.#allowed.find((each) => each.shadow !== undefined)?.shadow };
  }

  #deny(denial: Denial): FinalDecision {
    this.#release();
    return { kind: 'deny', denial };
  }

  #release(): void {
    for (const { reservation } of this.#allowed.splice(0)) this.#ports.release(reservation);
  }
}

function sumOf(first: Waited, second: Waited): Waited {
  return {
    heldMs: first.heldMs + second.heldMs,
    askedMs: first.askedMs + second.askedMs,
    heldBy: first.heldBy ?? second.heldBy,
  };
}
