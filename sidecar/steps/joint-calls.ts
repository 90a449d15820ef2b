// The step that checks that the calls of one request fit their limits together. Each call keeps its reservation while
// the next one is decided, so without this check they could deadlock.

import { isAdded } from '../../core/adaptive/added-rules.ts';
import type { Call } from '../../core/call/call.ts';
import { STRENGTHS } from '../../core/call/cost.ts';
import { ESTIMATED_UNITS, METERED_UNITS, UNIT_TABLE } from '../../core/call/unit.ts';
import { chargeAtOf } from '../../core/chain/chain.ts';
import { NO_HOLD } from '../../core/chain/hold-policy.ts';
import { sumsOf } from '../../core/decide/argument-sum.ts';
import type { Preview } from '../../core/decide/decision.ts';
import { toViolation } from '../../core/decide/deny.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { keyOf, keyText } from '../../core/key/key.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { AdmissionStep, Objection, OpenAdmission, PendingCall } from '../call/admission-step.ts';
import type { CallRequest } from '../call/call-request.ts';
import { denial } from '../call/denials.ts';
import type { Governor } from '../call/governor.ts';

/** A bucket of an enforced limit. `id` is the same for all calls that spend from it. */
type Bucket = { readonly id: string; readonly rule: LimitRule };

/**
 * The total demand of several calls on one bucket. `call` is the first of these calls. `httpFallbackReason` comes from
 * one of them.
 */
type JointDemand = {
  readonly rule: LimitRule;
  readonly call: PendingCall;
  readonly units: number;
  readonly httpFallbackReason: string | undefined;
};

const ONE_AT_A_TIME = 'The request makes several calls at once: send them one at a time.';

export function callsFitTogether(governor: Governor): AdmissionStep {
  // The call lists that were already planned. This is a WeakSet because the calls reference the request body, which
  // must not stay in memory while the response streams.
  const planned = new WeakSet<readonly PendingCall[]>();
  const judge = ({ calls, content }: OpenAdmission): Objection | undefined => {
    if (calls.length < 2 || planned.has(calls)) return undefined;
    planned.add(calls);
    return plan(governor, calls, content.batch !== undefined);
  };
  return {
    begin: (admission) =>
      admission.calls.length < 2
        ? undefined
        : {
            judge: () => judge(admission),
            review: ({ call, denial }) => waitForAll(governor, admission.calls, call, denial),
          },
  };
}

/**
 * Checks that the calls fit their limits together, without charging anything. A forbidden call is denied first, which
 * gives a more useful reason and avoids a needless approval request.
 */
function plan(governor: Governor, calls: readonly PendingCall[], isBatch: boolean): Objection | undefined {
  const demands = new Map<string, JointDemand>();
  for (const pending of calls) {
    const preview = governor.check(pending.request);
    if (preview.kind === 'deny' && preview.denial.class === 'FORBIDDEN')
      return { kind: 'deny', call: pending, denial: preview.denial };
    const buckets = bucketsOf(pending.request.call, preview.chain?.rules ?? []);
    if (pending.request.httpFallbackReason)
      pending.request = withoutCharged(pending.request, buckets, demands);
    // A batch is created by one request, however many models it has.
    else if (isBatch)
      pending.request = withoutCharged(pending.request, buckets.filter(isConcurrencyBucket), demands);
    addDemands(demands, pending, buckets);
  }
  const excess = [...demands.values()].find(neverFits);
  return excess && { kind: 'deny', call: excess.call, denial: denyTooMany(excess) };
}

function isConcurrencyBucket({ rule }: Bucket): boolean {
  return rule.unit === 'Concurrency';
}

function neverFits({ rule, call, units }: JointDemand): boolean {
  // A reduced adaptive limit recovers, so waiting can still help.
  if (units <= rule.shape.capacity || isAdded(rule.limit)) return false;
  // A single call's estimate is clamped to the capacity. Several calls fit only if the later ones can be held.
  const isOfSeveral = units > (call.request.cost[chargeAtOf(rule)] ?? 0);
  const isCostKnown = !ESTIMATED_UNITS.has(rule.unit) && rule.unit !== 'Sessions';
  return isCostKnown || (UNIT_TABLE[rule.unit].measure === 'time' && isOfSeveral && rule.maxWaitMs === 0);
}

/** Extends the denial's retry delay, if necessary, to also cover the calls after the denied one. */
function waitForAll(
  governor: Governor,
  calls: readonly PendingCall[],
  denied: PendingCall,
  given: Denial,
): Objection | undefined {
  if (given.class !== 'THROTTLED' || given.violations.length === 0) return undefined;
  let denial = given;
  for (const { preview } of previewJointly(governor, calls))
    if (
      preview.kind === 'deny' &&
      preview.denial.class !== 'EXHAUSTED' &&
      preview.denial.waitMs > denial.waitMs
    )
      denial = preview.denial;
  return denial === given ? undefined : { kind: 'deny', call: denied, denial };
}

/**
 * Dry-runs the combined demand on each bucket, counting only calls that have no reservation yet. Nothing is reserved.
 */
export function previewJointly(
  governor: Governor,
  calls: readonly PendingCall[],
): { readonly rule: LimitRule; readonly call: PendingCall; readonly preview: Preview }[] {
  const check = (request: CallRequest): Preview => governor.check({ ...request, hold: NO_HOLD });
  const rulesOf = ({ request }: PendingCall): readonly LimitRule[] => check(request).chain?.rules ?? [];
  const demands = new Map<string, JointDemand>();
  for (const call of calls)
    if (call.reservations.length === 0)
      addDemands(demands, call, bucketsOf(call.request.call, rulesOf(call)));
  return [...demands.values()].map(({ rule, call, units }) => {
    const cost = Array.from(call.request.cost);
    // Only a batch has several model calls. Their total is an exact amount, so it is not clamped to the capacity.
    if (call.request.call.kind === 'LLM' && METERED_UNITS.has(rule.unit))
      for (const block of STRENGTHS) cost[block + rule.unitIndex] = units;
    cost[chargeAtOf(rule)] = units;
    const countedBy = rulesOf(call).flatMap(({ id }) => (id === rule.id ? [] : [id]));
    return { rule, call, preview: check({ ...call.request, cost, countedBy }) };
  });
}

function addDemands(
  demands: Map<string, JointDemand>,
  pending: PendingCall,
  buckets: readonly Bucket[],
): void {
  const { httpFallbackReason } = pending.request;
  for (const { id, rule } of buckets) {
    const more =
      sumsOf([rule], pending.request.call)?.[rule.id] ?? pending.request.cost[chargeAtOf(rule)] ?? 0;
    const { units = 0, call = pending } = demands.get(id) ?? {};
    demands.set(id, {
      rule,
      call,
      units: units + more,
      httpFallbackReason: more > 0 ? httpFallbackReason : undefined,
    });
  }
}

function denyTooMany({ rule, units, httpFallbackReason }: JointDemand): Denial {
  const { capacity } = rule.shape;
  const detail = httpFallbackReason && units === capacity + 1 ? httpFallbackReason : ONE_AT_A_TIME;
  return {
    ...denial('TOO_LARGE', 'REQUEST_EXCEEDS_LIMIT', detail),
    violations: [toViolation(rule, capacity, units)],
  };
}

function bucketsOf(call: Call, rules: readonly LimitRule[]): Bucket[] {
  return rules
    .filter(({ shadow }) => !shadow)
    .map((rule) => ({ id: `${rule.id}\n${keyText(keyOf(rule, call))}`, rule }));
}

/**
 * Returns the request without the costs that were already charged. A unit's cost becomes 0 if earlier calls of the same
 * request charged all of its buckets.
 */
function withoutCharged(
  request: CallRequest,
  buckets: readonly Bucket[],
  charged: ReadonlyMap<string, JointDemand>,
): CallRequest {
  const cost = Array.from(request.cost);
  for (const { unit, unitIndex } of buckets.map(({ rule }) => rule)) {
    if (unit === 'ArgumentSum') continue;
    if (buckets.some(({ id, rule }) => rule.unit === unit && !charged.has(id))) continue;
    for (const block of STRENGTHS) cost[block + unitIndex] = 0;
  }
  return { ...request, cost };
}
