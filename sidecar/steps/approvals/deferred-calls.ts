// Lets a tool call with a deferred approval through a model's response. The call is approved and counted only when the agent
// makes it, which may be days later and in another pod.

import { type ApprovalRule, isDeferred } from '../../../core/approvals/approval-rules.ts';
import { type Call, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { CallRequest } from '../../call/call-request.ts';
import { CountedCalls } from '../../call/counted-calls.ts';

/**
 * Whether this call in a model's response passes, to be asked about at its tool. A tool that the provider runs never does,
 * because its call has no arguments.
 */
export function passesToTool(rules: readonly ApprovalRule[], call: Call): boolean {
  const { isFromModel, args = UNREADABLE_ARGS } = call;
  return isFromModel === true && args !== UNREADABLE_ARGS && isDeferred(rules, call);
}

/** Tells a call that the model has just made from one that the agent resumes. Only the former may ask a second time. */
export class DeferredCalls {
  readonly #calls: CountedCalls;

  constructor(clock: Clock) {
    this.#calls = new CountedCalls(clock);
  }

  /** Records a call that has passed in a model's response. */
  remember({ call, toTurn }: CallRequest): void {
    this.#calls.remember(call, [{ id: String(toTurn?.() ?? 0), per: [] }]);
  }

  /** Returns the request with the turn in which the model made the same call. Each call of the model counts once. */
  withTurn(request: CallRequest): CallRequest {
    const [turn] = this.#calls.consume(request.call, ({ isOfCaller }) => isOfCaller)?.rules ?? [];
    return { ...request, toTurn: () => (turn === undefined ? undefined : Number(turn)) };
  }
}
