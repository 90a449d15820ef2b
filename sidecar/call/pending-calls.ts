// The calls of one request: all of them are allowed, or none.

import type { Denial } from '../../core/denial/denial.ts';
import { planJointCalls } from '../steps/joint-calls.ts';
import type { AllowedCall } from './allowed-call.ts';
import type { CallContext } from './call-context.ts';
import type { CallRequest } from './call-request.ts';
import { deny, type RecordedDenial } from './deny.ts';
import { PendingCall } from './pending-call.ts';

/** The result of a request's calls. */
export type CallsResult =
  /** In the order of the calls. Each must be settled. `decisionId` is the first call's, and identifies the request. */
  | { readonly kind: 'allowed'; readonly allowed: readonly AllowedCall[]; readonly decisionId: string }
  /** The denial of the first call that was denied. */
  | { readonly kind: 'denied'; readonly recorded: RecordedDenial };

/** Decides the calls one after the other. Allowed calls keep their reservations and wait for the rest. */
export class PendingCalls {
  readonly #context: CallContext;
  #requests: readonly CallRequest[];
  readonly #decided: (result: CallsResult) => void;
  readonly #allowed: AllowedCall[] = [];
  #pending: PendingCall | undefined;

  /** `decided` is called once, by `start` or later. It is not called after `abandon` or `stop`. */
  constructor(
    context: CallContext,
    requests: readonly CallRequest[],
    decided: (result: CallsResult) => void,
  ) {
    this.#context = context;
    this.#requests = requests;
    this.#decided = decided;
  }

  /** True while one of the calls waits for its decision. */
  get isHeld(): boolean {
    return this.#pending?.isHeld === true;
  }

  /** Decides the calls. Call it once. */
  start(): void {
    if (this.#requests.length > 1) {
      const plan = planJointCalls(this.#context.governor, this.#requests);
      if (plan.kind === 'too-many') {
        this.#decided({ kind: 'denied', recorded: deny(this.#context, plan) });
        return;
      }
      this.#requests = plan.requests;
    }
    this.#goOn();
  }

  #goOn(): void {
    // A loop instead of recursion: a request may have thousands of calls.
    for (let request = this.#next; request !== undefined; request = this.#next) {
      if (!this.#startCall(request)) return;
    }
    const decisionId = this.#allowed[0]?.id ?? this.#context.nextDecisionId();
    this.#decided({ kind: 'allowed', allowed: this.#allowed, decisionId });
  }

  get #next(): CallRequest | undefined {
    return this.#requests[this.#allowed.length];
  }

  /** True if the call is allowed at once. If it is allowed later, its callback continues with the remaining calls. */
  #startCall(request: CallRequest): boolean {
    let isStarting = true;
    let isAllowed = false;
    this.#pending = new PendingCall(this.#context, request, (result) => {
      if (result.kind === 'denied') {
        this.#release();
        this.#decided(result);
        return;
      }
      this.#allowed.push(result.allowed);
      isAllowed = true;
      if (!isStarting) this.#goOnAfterHold();
    });
    this.#pending.start();
    isStarting = false;
    return isAllowed;
  }

  /** Checks stops again: during the hold, one may have arrived for a call that was already allowed. */
  #goOnAfterHold(): void {
    for (const { call } of this.#allowed) {
      const denial = this.#context.governor.stops.denialOf(call);
      if (denial === undefined) continue;
      this.#release();
      const recorded = deny(this.#context, { call, denial });
      this.#decided({ kind: 'denied', recorded });
      return;
    }
    this.#goOn();
  }

  /** The caller has gone. Nothing happens unless a call is held. */
  abandon(): void {
    if (!this.isHeld) return;
    this.#pending?.abandon();
    this.#release();
  }

  /** See `PendingCall.stop`. */
  stop(denial: Denial): RecordedDenial | undefined {
    const recorded = this.#pending?.stop(denial);
    if (recorded !== undefined) this.#release();
    return recorded;
  }

  #release(): void {
    for (const call of this.#allowed) call.abandon();
  }
}
