// Builds the denials that limits and tool rules cause. decider.ts chooses among them.

import { windowSecondsOf } from '../bucket/bucket-shape.ts';
import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { MAX_COMBINATIONS } from '../call/claim-list.ts';
import type { CallCost } from '../call/cost.ts';
import { METERED_UNITS, UNIT_TABLE, type Unit } from '../call/unit.ts';
import type { Chain } from '../chain/chain.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { Demand } from '../chain/demand-calculator.ts';
import {
  type Denial,
  policyLabel,
  policyName,
  type Reason,
  type Violation,
  type WaitCauses,
} from '../denial/denial.ts';
import { MAX_DETAIL_LENGTH } from '../denial/fit-denial.ts';
import { classOfWait, jitteredWaitMs } from '../denial/retry-after.ts';
import { waitCausesOf } from '../denial/violation.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import type { Restriction } from '../policy/restriction.ts';

/** Maximum length of a model name quoted in a message. */
const MAX_MODEL = 80;

/** The `detail` text for denials caused by an overflow bucket. */
export const OVERFLOW_DETAIL =
  'Too many keys, so some share one bucket. Retry later. For a budget, an admin can reset that bucket.';

/** The `detail` text for a call that cannot fit while stalled calls are open. */
export const STALLED_DETAIL =
  'A sidecar or gateway replica is not responding. What its calls may spend stays reserved for now. If it is dead, `flyball forget` frees that amount.';

const PROVIDER_TOOLS =
  'The limit is strict, but the output cap does not bound the cost of provider tools such as web search, compaction or `fallbacks`: remove them.';

const REMOVE_STRICT = 'remove `strict: true` from the limit';

/**
 * Denies a call for lack of capacity. `waitMs` is the retry time, or Infinity if waiting does not help. `shortages`
 * lists the binding limit first. `isOverflow` is true if that limit's bucket is an overflow bucket, which several keys
 * share.
 */
export function denyUntil(
  chain: Chain,
  shortages: readonly (Demand & WaitCauses)[],
  waitMs: number,
  isOverflow: boolean,
): Denial {
  const violations = toViolations(chain, shortages);
  const isPermanent = waitMs === Number.POSITIVE_INFINITY;
  return {
    class: isPermanent ? 'EXHAUSTED' : classOfWait(waitMs),
    reason: budgetReasonOf(chain, shortages[0]) ?? UNIT_TABLE[violations[0]?.unit ?? 'Requests'].reason,
    waitMs: isPermanent ? 0 : waitMs,
    violations,
    detail: toShortageDetail({ isOverflow, isStalled: shortages[0]?.isStalled === true }),
  };
}

/** The `detail` text of a denial for lack of capacity; empty if the amounts explain it. */
export function toShortageDetail(cause: {
  readonly isOverflow: boolean;
  readonly isStalled: boolean;
}): string {
  if (cause.isStalled) return STALLED_DETAIL;
  return cause.isOverflow ? OVERFLOW_DETAIL : '';
}

/** Denies a call that is too large to ever fit. The denial lists the exceeded limits first. */
export function denyTooLarge(chain: Chain, shortages: readonly Demand[]): Denial {
  const bySize = [...shortages].sort(
    (a, b) => Number(Number.isFinite(a.waitMs)) - Number(Number.isFinite(b.waitMs)),
  );
  const rule = bySize[0] && chain.rules[bySize[0].at];
  const isWorstCase = rule?.strict && METERED_UNITS.has(rule.unit);
  return {
    class: 'TOO_LARGE',
    reason: 'REQUEST_EXCEEDS_LIMIT',
    waitMs: 0,
    violations: toViolations(chain, bySize),
    detail: isWorstCase ? `A strict rate reserves the worst case. To reserve less, ${REMOVE_STRICT}.` : '',
  };
}

/**
 * Denies a call if its tool is restricted, or if it would consume units under a limit of 0. Only rules in the given
 * mode are checked.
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
        describeDeniedModel(rule, call),
      );
    }
  }
  return undefined;
}

/**
 * Denies a call if a limit is keyed by a list claim and the call's buckets cannot be determined. A call that costs
 * nothing under that limit is not denied.
 */
export function denyUnkeyed(chain: Chain, cost: CallCost, mode: Mode): Denial | undefined {
  if (chain.unkeyed.length === 0) return undefined;
  for (const at of chain.unkeyed) {
    const rule = chain.rules[at] as LimitRule;
    const isFree = rule.unit !== 'ArgumentSum' && cost[chain.chargeAt[at] as number] === 0;
    if (isFree || rule.shadow !== (mode === 'Shadow')) continue;
    const detail =
      rule.keyProblem === 'omitted'
        ? 'The limit needs a claim that the identity provider left out of the user token: configure the provider to issue fewer groups.'
        : `The user token has more than ${MAX_COMBINATIONS} values for the limit's key: select fewer with match.keys.`;
    const violations = [toViolation(rule, 0, 0)];
    return { class: 'UNAUTHENTICATED', reason: 'IDENTITY_INVALID', waitMs: 0, violations, detail };
  }
  return undefined;
}

/** Denies a call if a limit counts a unit, such as tokens or dollars, and the call's cost in that unit is unknown. */
export function denyUnmetered(
  chain: Chain,
  { metering, why, call, ownServerFlag }: Pick<DecideRequest, 'metering' | 'why' | 'call' | 'ownServerFlag'>,
  mode: Mode,
): Denial | undefined {
  if (metering === 'complete') return undefined;
  const isUnknown = (unit: Unit): boolean =>
    unit === 'USD' ? metering !== 'free-unreadable' : metering !== 'without-price' && METERED_UNITS.has(unit);
  const rule = chain.rules.find(({ unit, shadow }) => shadow === (mode === 'Shadow') && isUnknown(unit));
  if (rule === undefined) return undefined;
  const violations = [toViolation(rule, 0, 0)];
  return metering !== 'without-price'
    ? forbidden(
        'ROUTE_NOT_METERED',
        violations,
        why !== undefined
          ? `The limit counts ${rule.unit}. ${why}`
          : `The limit counts ${rule.unit}, which Flyball cannot meter on this route: check the path, or use a metered route (chat completions, responses, embeddings, messages).`,
      )
    : forbidden(
        'MODEL_WITHOUT_PRICE',
        violations,
        ownServerFlag === undefined
          ? describeMissingPrice(call.model)
          : `No price is known for the model ${quoteModel(call.model)}. Add one with --prices or, if it is local, use ${ownServerFlag}.`,
      );
}

function describeMissingPrice(model: string): string {
  const detail = `The limit counts USD, but no price is known for the model ${quoteModel(model)}: add it to the price table (--prices).`;
  const withLink = `${detail} See docs/reference/files.md#price-table.`;
  return withLink.length <= MAX_DETAIL_LENGTH ? withLink : detail;
}

/** Denies a call that costs dollars but no tokens, if token limits are the only limits on its cost. */
export function denyWithoutTokens(chain: Chain, mode: Mode): Denial | undefined {
  const isShadow = mode === 'Shadow';
  const { rules } = chain.whole ?? chain;
  if (rules.some(({ unit, shadow }) => unit === 'USD' && (isShadow || !shadow))) return undefined;
  const rule = rules.find(({ unit, shadow }) => shadow === isShadow && METERED_UNITS.has(unit));
  if (rule === undefined) return undefined;
  const detail = `The limit counts ${rule.unit}, but this model is billed by the image, second or character: add a limit in USD that matches the call.`;
  return forbidden('ROUTE_NOT_METERED', [toViolation(rule, 0, 0)], detail);
}

/** Denies a call under a strict limit if no output cap bounds its cost. */
export function denyUnbounded(chain: Chain, mode: Mode, why = PROVIDER_TOOLS): Denial | undefined {
  const rules = chain.rules.filter(
    ({ unit, reserve, shadow }) =>
      reserve === 'Strict' && METERED_UNITS.has(unit) && shadow === (mode === 'Shadow'),
  );
  // A limit may not have `reserve: Learned` while any of its rates is strict.
  const rule = rules.find(({ strict }) => strict) ?? rules[0];
  if (rule === undefined) return undefined;
  const fix = rule.strict ? REMOVE_STRICT : 'set `reserve: Learned` on the limit';
  return forbidden('COST_NOT_BOUNDED', [toViolation(rule, 0, 0)], `${why} To allow the call, ${fix}.`);
}

/** Names the model if a limit of 0 selects calls by their model. Returns '' otherwise. */
function describeDeniedModel({ match: { models, when = '' } }: LimitRule, { kind, model }: Call): string {
  const isByModel = kind === 'LLM' && (models !== undefined || /\bmodel\b/.test(when));
  return isByModel ? `The model ${quoteModel(model)} is not allowed for this call.` : '';
}

/** A client-supplied name, truncated and sanitized for a message. */
export function quoteModel(model: string): string {
  return `"${model.slice(0, MAX_MODEL).replaceAll(/[^\w.:@/+-]/g, '?')}"`;
}

/** Denies a call because no policies have been received yet. */
export function denyMissingPolicies(callerHash: number): Denial {
  return unavailable('POLICIES_MISSING', callerHash, 'No policies have been received yet.');
}

/** Denies a call because the usage of one of its budgets or always-on limits cannot be saved. */
export function denyUnsaved(callerHash: number, isLost: boolean): Denial {
  const detail = isLost
    ? 'Saved usage is lost, so calls under this limit are denied until an administrator restores it or runs flyball accept-loss.'
    : 'Usage cannot be saved, so calls under this limit are denied: check for a full disk or a suspended flyball process.';
  return unavailable('STATE_NOT_SAVED', callerHash, detail);
}

/** Denies a call because the owner of these shared limits is unavailable. */
export function denyOwnerless(rules: readonly LimitRule[], callerHash: number): Denial {
  const detail = 'A shared limit cannot be checked, because the control plane is not responding.';
  const violations = rules.map((rule) => toViolation(rule, 0, 0));
  return { ...unavailable('OWNER_MISSING', callerHash, detail), violations };
}

/** A denial of class UNAVAILABLE. The wait is jittered by caller. */
export function unavailable(reason: Reason, callerHash: number, detail: string): Denial {
  return { class: 'UNAVAILABLE', reason, waitMs: jitteredWaitMs(callerHash), violations: [], detail };
}

/** Denies a call because a policy forbids either the tool or this particular invocation of it. */
export function denyRestricted({ rule, what, readsArgs, toCause }: Restriction, call: Call): Denial {
  const { args = UNREADABLE_ARGS } = call;
  const cause = toCause === undefined ? '' : ` (${toCause(call)})`;
  const denied = readsArgs && args === UNREADABLE_ARGS ? 'this tool without readable arguments' : what;
  const policy = policyOf(rule);
  return {
    ...forbidden(
      'TOOL_RESTRICTED',
      [],
      `The policy ${policyName(policyLabel(policy))} does not allow ${denied}${cause}.`,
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

/** A budget does not count as exhausted while the call may still fit after open calls have ended. */
function isUsedUp({ rules }: Chain, binding: Demand | undefined): boolean {
  return (
    binding !== undefined &&
    binding.isStalled !== true &&
    binding.missing > binding.returnable &&
    rules[binding.at]?.shape.calendar !== undefined
  );
}

function toViolations(chain: Chain, shortages: readonly (Demand & WaitCauses)[]): Violation[] {
  return shortages.flatMap((shortage) => {
    const { at, amount, missing } = shortage;
    const rule = chain.rules[at];
    return rule === undefined
      ? []
      : [{ ...toViolation(rule, amount - missing, amount), ...waitCausesOf(shortage) }];
  });
}

/**
 * Describes a violated limit. Debt is shown as 0 remaining. An ArgumentSum limit shows 0 requested, to keep the
 * argument private.
 */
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
  const dated = calendar === undefined ? violation : { ...violation, period: calendar.period };
  return rule.members === undefined ? dated : { ...dated, members: rule.members };
}
