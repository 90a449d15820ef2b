// Lets a tool call with a deferred approval through a model's response. The call is approved and counted only when the agent
// makes it, which may be days later and in another pod.

import { type ApprovalRule, isDeferred } from '../../../core/approvals/approval-rules.ts';
import { type Call, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { CallRequest } from '../../call/call-request.ts';
import { CountedCalls } from '../../call/counted-calls.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';

/** How long the first deferred call of a tool may take to arrive there. */
const ARRIVAL_MS = 60_000;
const MAX_TOOLS = 1_024;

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
  readonly #clock: Clock;
  readonly #log: Pick<Log, 'warn'> | undefined;
  /** For each agent and tool whose calls have passed, whether one of them has arrived at the tool. */
  readonly #hasArrived = new BoundedMap<boolean>(MAX_TOOLS);

  constructor(clock: Clock, log: Pick<Log, 'warn'> | undefined) {
    this.#calls = new CountedCalls(clock);
    this.#clock = clock;
    this.#log = log;
  }

  /** Records a call that has passed in a model's response. */
  remember({ call, toTurn }: CallRequest): void {
    this.#calls.remember(call, [{ id: String(toTurn?.() ?? 0), per: [] }]);
    const [key, names] = [
      keyOf(call.agent, call.toolNames),
      { agent: call.agent, name: toPlainName(call.tool) },
    ];
    if (this.#hasArrived.has(key)) return;
    this.#hasArrived.set(key, false);
    const check = (): void => {
      if (this.#hasArrived.get(key) !== false) return;
      this.#hasArrived.delete(key);
      this.#log?.warn(
        'a tool call with a deferred approval never reached Flyball, so it may have run without approval: call the tool through Flyball, or remove defer',
        names,
      );
    };
    this.#clock.after(ARRIVAL_MS, check).unref();
  }

  /** Returns the request with the turn in which the model made the same call. Each call of the model counts once. */
  withTurn(request: CallRequest): CallRequest {
    const match = this.#calls.consume(request.call, ({ names, isOfCaller }) => {
      this.#hasArrived.set(keyOf(request.call.agent, names), true);
      return isOfCaller;
    });
    const [turn] = match?.rules ?? [];
    return { ...request, toTurn: () => (turn === undefined ? undefined : Number(turn)) };
  }
}

function keyOf(agent: string, names: readonly string[]): string {
  return JSON.stringify([agent, names]);
}
