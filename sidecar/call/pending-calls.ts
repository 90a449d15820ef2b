// The calls of one request: all of them are allowed, or none.

import type { Denial } from '../../core/denial/denial.ts';
import type { AllowedCall } from './allowed-call.ts';
import type { CallContext } from './call-context.ts';
import type { CallRequest } from './call-request.ts';
import { deny, type RecordedDenial } from './deny.ts';
import { planJointCalls } from './joint-calls.ts';
import { PendingCall } from './pending-call.ts';

/** What became of a request. */
export type CallsResult =
  /** In the order of the calls; each is to be settled. `decisionId` names the request to its caller: that of the first. */
  | { readonly kind: 'allowed'; readonly allowed: readonly AllowedCall[]; readonly decisionId: string }
  /** Of the first call that is denied. */
  | { readonly kind: 'denied'; readonly recorded: RecordedDenial };

/** Decides one call after the other. Those that are allowed wait for the rest. */
export class PendingCalls {
  readonly #context: CallContext;
  #requests: readonly CallRequest[];
  readonly #decided: (result: CallsResult) => void;
  readonly #allowed: AllowedCall[] = [];
  #pending: PendingCall | undefined;

  /** `decided` is called once: by `start`, or later; and not at all after `abandon` and `stop`. */
  constructor(
    context: CallContext,
    requests: readonly CallRequest[],
    decided: (result: CallsResult) => void,
  ) {
    this.#context = context;
    this.#requests = requests;
    this.#decided = decided;
  }

  /** One of them waits for its limits to have room. */
  get isHeld(): boolean {
    return this.#pending?.isHeld === true;
  }

  /** To be called once. */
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
    // A loop, and no call within a call: a request may make thousands of them.
    for (let request = this.#next; request !== undefined; request = this.#next) {
      if (!this.#startCall(request)) return;
    }
    const decisionId = this.#allowed[0]?.id ?? this.#context.nextDecisionId();
    this.#decided({ kind: 'allowed', allowed: this.#allowed, decisionId });
  }

  get #next(): CallRequest | undefined {
    return this.#requests[this.#allowed.length];
  }

  /** True if the call is allowed at once. One that is allowed later goes on with the rest. */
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

  /** While one was held, a stop may have come for one that was allowed before it. */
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

  /** The caller has gone. Nothing happens unless one is held. */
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
