// Lets a tool call with a deferred approval through a model's response. The call is approved only when the agent makes it, which
// may be days later and in another pod. The limits of the deferring policy count it then. Other policies count it in the
// response as usual, because no policy may loosen another.

import { runsCommands } from '../../../core/action/call-commands.ts';
import { type ApprovalVerdict, MAX_COUNTED, type Question } from '../../../core/approvals/approval.ts';
import { type ApprovalRule, isDeferred } from '../../../core/approvals/approval-rules.ts';
import { type Call, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { type LimitRule, policyOf } from '../../../core/policy/plan.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { digestOf } from '../../../lib/wire/digest.ts';
import type { CallRequest } from '../../call/call-request.ts';
import { CountedCalls } from '../../call/counted-calls.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';

/** How long the first deferred call of a tool may take to arrive there. */
const ARRIVAL_MS = 60_000;
const MAX_TOOLS = 1_024;

/**
 * Whether this call in a model's response passes, to be asked about at its tool. A tool that the provider runs never does,
 * because its call has no arguments. Nor does a shell, which is nearly always inside the agent.
 */
export function passesToTool(rules: readonly ApprovalRule[], call: Call): boolean {
  const { isFromModel, args = UNREADABLE_ARGS } = call;
  return isFromModel === true && args !== UNREADABLE_ARGS && isDeferred(rules, call) && !runsCommands(call);
}

/** Returns the request of a passing call, which the limits of the policies that defer it do not count. */
export function toPassing(
  request: CallRequest,
  rules: readonly ApprovalRule[],
  limits: readonly LimitRule[],
): CallRequest {
  const deferring = rules
    .filter((rule) => !rule.isShadow && rule.appliesTo(request.call))
    .map(({ policy }) => policyLabel(policy));
  const own = limits.filter((limit) => deferring.includes(policyLabel(policyOf(limit))));
  return { ...request, countedBy: [...(request.countedBy ?? []), ...own.map(({ id }) => id)] };
}

/** Returns the request of an approved call, which is not counted again by the limits that have counted the model's call. */
export function toResumed(
  request: CallRequest,
  { counted }: ApprovalVerdict,
  limits: readonly LimitRule[],
): CallRequest {
  if (counted === undefined) return request;
  return {
    ...request,
    countedBy: limits.map(({ id }) => id).filter((id) => counted.includes(digestOfLimit(id))),
  };
}

function digestOfLimit(id: string): string {
  return digestOf([id]).slice(0, 16);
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

  /**
   * Returns what the model's call adds to the question about this call. Each call of the model counts once. `counted` has
   * the calls that limits have counted.
   */
  consume(call: Call, counted: CountedCalls): Pick<Question, 'turn' | 'counted'> {
    const match = this.#calls.consume(call, ({ names, isOfCaller }) => {
      this.#hasArrived.set(keyOf(call.agent, names), true);
      return isOfCaller;
    });
    if (match === undefined) return {};
    const ids = counted.consume(call)?.rules.slice(0, MAX_COUNTED);
    return { turn: Number(match.rules[0]), ...(ids && { counted: ids.map(digestOfLimit) }) };
  }

  /** Returns a rule that let the model's call pass, if it applies to this call only under the model's name of the tool. */
  findRenamed(call: Call, rules: readonly ApprovalRule[]): ApprovalRule | undefined {
    let found: ApprovalRule | undefined;
    this.#calls.consume(call, ({ names: toolNames }) => {
      const ofModel = { ...call, toolNames, tool: toolNames[0] ?? call.tool };
      found ??= rules.find((rule) => rule.isDeferred && !rule.isShadow && rule.appliesTo(ofModel));
      // The match stays, so that a retry is denied too.
      return false;
    });
    return found;
  }
}

function keyOf(agent: string, names: readonly string[]): string {
  return JSON.stringify([agent, names]);
}
