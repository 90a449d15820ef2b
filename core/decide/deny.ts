// Every refusal that a policy can cause, made in one place from what was short or forbidden.

import { windowSecondsOf } from '../bucket/bucket-shape.ts';
import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import type { CallCost, Metering } from '../call/cost.ts';
import { METERED_UNITS, type Unit } from '../call/unit.ts';
import type { Chain } from '../chain/chain.ts';
import type { Demand } from '../chain/engine.ts';
import { type Denial, policyLabel, type Reason, type Violation } from '../denial/denial.ts';
import { classOfWait } from '../denial/retry-after.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import type { Restriction } from '../policy/restriction.ts';

/** Letters of a model's name that a text repeats. */
const MAX_MODEL = 80;

const RATE_REASONS: Readonly<Record<Unit, Reason>> = {
  Requests: 'REQUEST_RATE_EXCEEDED',
  ToolCalls: 'TOOL_RATE_EXCEEDED',
  InputTokens: 'TOKEN_RATE_EXCEEDED',
  OutputTokens: 'TOKEN_RATE_EXCEEDED',
  TotalTokens: 'TOKEN_RATE_EXCEEDED',
  ComputeSeconds: 'COMPUTE_RATE_EXCEEDED',
  Concurrency: 'CONCURRENCY_EXCEEDED',
  Sessions: 'SESSIONS_EXCEEDED',
  USD: 'SPEND_RATE_EXCEEDED',
  ArgumentSum: 'SUM_RATE_EXCEEDED',
};

/** What a caller is told whom an overflow bucket denies. */
export const OVERFLOW_DETAIL =
  'Others share this limit: more users, sessions, tools or models use it than are counted apart.';

/**
 * Short on capacity: wait `waitMs`, Infinity where no wait helps. `shortages` has the binding one first; `isOverflow`: several keys
 * share its bucket, because they found no room.
 */
export function denyUntil(
  chain: Chain,
  shortages: readonly Demand[],
  waitMs: number,
  isOverflow: boolean,
): Denial {
  const violations = toViolations(chain, shortages);
  const isForGood = waitMs === Number.POSITIVE_INFINITY;
  return {
    class: isForGood ? 'EXHAUSTED' : classOfWait(waitMs),
    reason: budgetReasonOf(chain, shortages[0]) ?? RATE_REASONS[violations[0]?.unit ?? 'Requests'],
    waitMs: isForGood ? 0 : waitMs,
    violations,
    detail: isOverflow ? OVERFLOW_DETAIL : '',
  };
}

/** The call can never fit. The limits that it exceeds come first. */
export function denyTooLarge(chain: Chain, shortages: readonly Demand[]): Denial {
  const bySize = [...shortages].sort(
    (a, b) => Number(Number.isFinite(a.waitMs)) - Number(Number.isFinite(b.waitMs)),
  );
  return {
    class: 'TOO_LARGE',
    reason: 'REQUEST_EXCEEDS_LIMIT',
    waitMs: 0,
    violations: toViolations(chain, bySize),
    detail: '',
  };
}

/**
 * Refusals that no level can change: a restricted tool, or a limit of 0 on a unit that the call costs. For Shadow: what
 * the Shadow rules would refuse.
 */
export function denyForbidden(chain: Chain, call: Call, cost: CallCost, mode: Mode): Denial | undefined {
  const isShadow = mode === 'Shadow';
  const tools = isShadow ? chain.shadowForbiddenBy : chain.forbiddenBy;
  if (tools !== undefined) return denyRestricted(tools, call);
  for (const at of isShadow ? chain.shadowZeros : chain.zeros) {
    const rule = chain.rules[at];
    if (rule !== undefined && (cost[chain.chargeAt[at] as number] as number) > 0) {
      return forbidden(
        'LIMIT_IS_ZERO',
        [toViolation(rule, 0, cost[chain.chargeAt[at] as number] as number)],
        '',
      );
    }
  }
  return undefined;
}

/** Refusals because a limit could not be kept: what the call costs in its unit is unknown. */
export function denyUnmetered(
  chain: Chain,
  metering: Metering,
  mode: Mode,
  model: string,
): Denial | undefined {
  if (metering === 'complete') return undefined;
  const isUnknown = (unit: Unit): boolean =>
    metering === 'unreadable' ? METERED_UNITS.has(unit) : unit === 'USD';
  const rule = chain.rules.find(({ unit, shadow }) => shadow === (mode === 'Shadow') && isUnknown(unit));
  if (rule === undefined) return undefined;
  const violations = [toViolation(rule, 0, 0)];
  return metering === 'unreadable'
    ? forbidden(
        'ROUTE_NOT_METERED',
        violations,
        `The limit counts ${rule.unit}, which cannot be read from this route: use one that is metered (chat completions, responses, embeddings, messages).`,
      )
    : forbidden(
        'MODEL_WITHOUT_PRICE',
        violations,
        `The limit counts USD, and no price is known for the model ${quoted(model)}: add it to the price table (--prices).`,
      );
}

/** Refusals because no cap bounds what the call costs, and a limit is never to be exceeded. */
export function denyUnbounded(chain: Chain, mode: Mode): Denial | undefined {
  const rule = chain.rules.find(
    ({ unit, reserve, shadow }) =>
      reserve === 'Strict' && METERED_UNITS.has(unit) && shadow === (mode === 'Shadow'),
  );
  if (rule === undefined) return undefined;
  const detail =
    'The provider does more within the call than its cap bounds (tools such as web search, or compaction), and the limit is strict: ' +
    'leave that out, or give the limit `reserve: Learned`.';
  return forbidden('COST_NOT_BOUNDED', [toViolation(rule, 0, 0)], detail);
}

/** A name that a caller wrote, as far as it is plain. */
function quoted(model: string): string {
  return `"${model.slice(0, MAX_MODEL).replaceAll(/[^\w.:@/+-]/g, '?')}"`;
}

/** The wait where nothing says how long: 1 to 5 s by the caller's hash, so that callers do not come back together. */
function spreadWaitMs(callerHash: number): number {
  return 1_000 + Math.floor((4_000 * (callerHash >>> 0)) / 2 ** 32);
}

/** No policies were ever received. */
export function denyMissingPolicies(callerHash: number): Denial {
  return unavailable('POLICIES_MISSING', callerHash, 'No policies have been received yet.');
}

/** A budget of the call cannot be written down. */
export function denyUnsaved(callerHash: number): Denial {
  const detail = 'What a budget spends cannot be saved at the moment, so nothing may be spent from it.';
  return unavailable('STATE_NOT_SAVED', callerHash, detail);
}

/** Nobody answers who keeps these shared limits. */
export function denyOwnerless(rules: readonly LimitRule[], callerHash: number): Denial {
  const detail = 'The control plane keeps a limit of this call, and does not answer at the moment.';
  const violations = rules.map((rule) => toViolation(rule, 0, 0));
  return { ...unavailable('OWNER_MISSING', callerHash, detail), violations };
}

/** Nothing may be admitted at the moment. Different callers are told different waits. */
export function unavailable(reason: Reason, callerHash: number, detail: string): Denial {
  return { class: 'UNAVAILABLE', reason, waitMs: spreadWaitMs(callerHash), violations: [], detail };
}

/** A policy forbids the tool, or this call of it. */
export function denyRestricted({ rule, what, readsArgs, toCause }: Restriction, call: Call): Denial {
  const { args = UNREADABLE_ARGS } = call;
  const cause = toCause === undefined ? '' : ` (${toCause(call)})`;
  const denied = readsArgs && args === UNREADABLE_ARGS ? 'this tool without readable arguments' : what;
  const policy = policyOf(rule);
  return {
    ...forbidden(
      'TOOL_RESTRICTED',
      [],
      `The policy ${policyLabel(policy)} does not allow ${denied}${cause}.`,
    ),
    policy,
  };
}

function forbidden(reason: Reason, violations: readonly Violation[], detail: string): Denial {
  return { class: 'FORBIDDEN', reason, waitMs: 0, violations, detail };
}

function budgetReasonOf(chain: Chain, binding: Demand | undefined): Reason | undefined {
  if (binding?.isPaced) return 'PACE_EXCEEDED';
  return isUsedUp(chain, binding) ? 'BUDGET_EXHAUSTED' : undefined;
}

/** A budget of which open calls hold what is missing is not used up. */
function isUsedUp({ rules }: Chain, binding: Demand | undefined): boolean {
  return (
    binding !== undefined &&
    binding.missing > binding.returnable &&
    rules[binding.at]?.shape.calendar !== undefined
  );
}

function toViolations(chain: Chain, shortages: readonly Demand[]): Violation[] {
  return shortages.flatMap(({ at, amount, missing }) => {
    const rule = chain.rules[at];
    return rule === undefined ? [] : [toViolation(rule, amount - missing, amount)];
  });
}

/** A limit with its numbers; `remaining` may be debt, which is shown as 0. So is what a call asks of a sum: that is its argument. */
export function toViolation(rule: LimitRule, remaining: number, requested: number): Violation {
  const violation = {
    policy: policyOf(rule),
    limit: rule.limit,
    unit: rule.unit,
    per: rule.per,
    quota: rule.quota,
    windowSeconds: windowSecondsOf(rule.shape),
    remaining: Math.max(0, remaining),
    requested: rule.unit === 'ArgumentSum' ? 0 : requested,
    maxPerCall: rule.shape.capacity,
  };
  const { calendar } = rule.shape;
  return calendar === undefined ? violation : { ...violation, period: calendar.period };
}
