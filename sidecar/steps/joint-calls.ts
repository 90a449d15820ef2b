// Checks that the calls of one request fit their limits together. Each call keeps its reservation while the next one is
// decided, so without this check they could deadlock.

import { isAdded } from '../../core/adaptive/added-rules.ts';
import type { Call } from '../../core/call/call.ts';
import { STRENGTHS } from '../../core/call/cost.ts';
import type { Unit } from '../../core/call/unit.ts';
import { chargeAtOf } from '../../core/chain/chain.ts';
import { toViolation } from '../../core/decide/deny.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { keyOf, keyText } from '../../core/key/key.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { CallRequest } from '../call/call-request.ts';
import { denial } from '../call/denials.ts';
import type { Governor } from '../call/governor.ts';

export type JointPlan =
  /** Decide the calls in this order. */
  | { readonly kind: 'decide'; readonly requests: readonly CallRequest[] }
  /** Together the calls exceed a bucket's capacity. `call` is the first that uses the bucket. */
  | { readonly kind: 'too-many'; readonly call: Call; readonly denial: Denial };

/** A bucket of an enforced limit. `id` is the same for all calls that spend from it. */
type Bucket = { readonly id: string; readonly rule: LimitRule };

/** The calls' total demand on one bucket. `call` is the first of them. `whyAlsoPlain` is that of one that adds to it. */
type JointDemand = {
  readonly rule: LimitRule;
  readonly call: Call;
  readonly units: number;
  readonly whyAlsoPlain: string | undefined;
};

/** Units whose cost is known before the call. */
const COUNTED: ReadonlySet<Unit> = new Set(['Requests', 'ToolCalls', 'Concurrency']);

const ONE_AT_A_TIME = 'The request makes several calls at once: send them one at a time.';

/** Charges nothing. If one call is forbidden, the calls are decided as they are, which gives the better reason. */
export function planJointCalls(governor: Governor, requests: readonly CallRequest[]): JointPlan {
  const previews = requests.map((request) => governor.check({ ...request, callerHash: () => 0 }));
  if (previews.some((preview) => preview.kind === 'deny' && preview.denial.class === 'FORBIDDEN'))
    return { kind: 'decide', requests };
  const demands = new Map<string, JointDemand>();
  const planned = requests.map((given, at) => {
    const buckets = bucketsOf(given.call, previews[at]?.chain?.rules ?? []);
    const request = given.whyAlsoPlain ? withoutCharged(given, buckets, demands) : given;
    for (const { id, rule } of buckets) {
      const more = request.cost[chargeAtOf(rule)] ?? 0;
      const { units = 0, call = request.call } = demands.get(id) ?? {};
      demands.set(id, {
        rule,
        call,
        units: units + more,
        whyAlsoPlain: more > 0 ? given.whyAlsoPlain : undefined,
      });
    }
    return request;
  });
  // An adaptive limit that has shrunk grows back, so waiting helps there.
  const excess = [...demands.values()].find(
    ({ rule, units }) => COUNTED.has(rule.unit) && units > rule.shape.capacity && !isAdded(rule.limit),
  );
  return excess === undefined
    ? { kind: 'decide', requests: planned }
    : { kind: 'too-many', call: excess.call, denial: denyTooMany(excess) };
}

function denyTooMany({ rule, units, whyAlsoPlain }: JointDemand): Denial {
  const { capacity } = rule.shape;
  const detail = whyAlsoPlain && units === capacity + 1 ? whyAlsoPlain : ONE_AT_A_TIME;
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

/** The request with a cost of 0 in each unit whose buckets are all charged by earlier calls of the request. */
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
