// One call until it is allowed or denied: decided at once, held and decided later, or abandoned.

import type { Call } from '../../core/call/call.ts';
import type { FinalDecision } from '../../core/decide/decision.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { AllowedCall } from './allowed-call.ts';
import type { CallContext } from './call-context.ts';
import type { CallRequest } from './call-request.ts';
import type { UndoMatch } from './counted-calls.ts';
import { deny, type RecordedDenial } from './deny.ts';
import { ReturningCaller } from './returning-caller.ts';
import { AT_ONCE, type Waited } from './waited.ts';
import type { Hold } from './waiting-calls.ts';

/** The result of a pending call. */
export type CallResult =
  | { readonly kind: 'allowed'; readonly allowed: AllowedCall }
  | { readonly kind: 'denied'; readonly recorded: RecordedDenial };

export class PendingCall {
  readonly #context: CallContext;
  readonly #request: CallRequest;
  readonly #decided: (result: CallResult) => void;
  readonly #caller: ReturningCaller;
  readonly #id: string;
  readonly #startedMs = performance.now();
  #hold: Hold | undefined;
  /** If the call was counted in a model's response: restores that match for the call's next attempt. */
  #unmatch: UndoMatch | undefined;

  /**
   * `decided` is called once, by `start` or later. It is not called after `abandon` or `stop`, or for a replaced call.
   */
  constructor(context: CallContext, request: CallRequest, decided: (result: CallResult) => void) {
    this.#context = context;
    this.#request = request;
    this.#decided = decided;
    this.#caller = new ReturningCaller(context, request.toRepeatable);
    this.#id = context.nextDecisionId();
  }

  /** True while the call waits for its decision. */
  get isHeld(): boolean {
    return this.#hold !== undefined;
  }

  /** Decides the call. Call it once. */
  start(): void {
    const match = this.#context.governor.countedCalls.take(this.#request.call);
    this.#unmatch = match?.undo;
    const request = { ...this.#request, countedBy: match?.rules, callerHash: () => this.#caller.number() };
    const { approvals, governor } = this.#context;
    const decision = (approvals?.isOn ? approvals : governor).decide(request, (later, waited) => {
      this.#hold = undefined;
      this.#conclude(later, waited);
    });
    if ('kind' in decision) this.#conclude(decision, AT_ONCE);
    else this.#hold = decision;
  }

  /** The caller has gone. Nothing happens unless the call is held. */
  abandon(): void {
    const waited = this.#giveUp();
    if (waited === undefined) return;
    const { observer, governor } = this.#context;
    observer.abandoned({ id: this.#id, call: this.#request.call, revision: governor.revision, waited });
  }

  /** Denies a held call without waiting for its limits. Undefined if the call is not held. */
  stop(denial: Denial): RecordedDenial | undefined {
    const waited = this.#giveUp();
    return waited && this.#deny(denial, waited);
  }

  #giveUp(): Waited | undefined {
    const waited = this.#hold?.giveUp();
    this.#hold = undefined;
    if (waited !== undefined) this.#unmatch?.();
    return waited;
  }

  #conclude(decision: FinalDecision, waited: Waited): void {
    if (this.#request.review?.isReplaced(decision, waited)) return;
    if (decision.kind === 'deny') {
      this.#unmatch?.();
      this.#caller.denied(decision.denial.waitMs);
      this.#decided({ kind: 'denied', recorded: this.#deny(decision.denial, waited) });
      return;
    }
    const { call, cost: estimated } = this.#request;
    const cost = decision.cap?.cost ?? estimated;
    const decidingMs = this.#decidingMs(waited);
    const undo = this.#unmatch ?? this.#context.governor.countedCalls.remember(call, decision.chain.rules);
    const shadow = this.#context.governor.sessionDenialOf(call, 'Shadow');
    const facts = {
      id: this.#id,
      call: withoutArguments(call),
      cost,
      decision: shadow === undefined ? decision : { ...decision, shadow },
      waited,
      decidingMs,
      undo,
      modelChange: this.#request.review?.change,
    };
    this.#decided({ kind: 'allowed', allowed: new AllowedCall(this.#context, facts) });
  }

  #deny(denial: Denial, waited: Waited): RecordedDenial {
    const { call } = this.#request;
    return deny(this.#context, {
      ...{ id: this.#id, call, denial, waited },
      decidingMs: this.#decidingMs(waited),
      modelChange: this.#request.review?.change,
    });
  }

  #decidingMs({ heldMs }: Waited): number {
    return performance.now() - this.#startedMs - heldMs;
  }
}

/** The arguments are not needed after the decision, and a call may stay open for a day. */
function withoutArguments(call: Call): Call {
  return call.args === undefined ? call : { ...call, args: undefined };
}
