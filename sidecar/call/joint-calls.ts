// What the calls of one request ask of their limits together. Each keeps what it has reserved while the next is decided, so they
// could wait for each other for ever.

import { isAdded } from '../../core/adaptive/added-rules.ts';
import type { Call } from '../../core/call/call.ts';
import { STRENGTHS } from '../../core/call/cost.ts';
import type { Unit } from '../../core/call/unit.ts';
import { chargeAtOf } from '../../core/chain/chain.ts';
import { toViolation } from '../../core/decide/deny.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { keyOf, keyText } from '../../core/key/key.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { CallRequest } from './call-request.ts';
import { denial } from './denials.ts';
import type { Governor } from './governor.ts';

export type JointPlan =
  /** To be decided in this order. */
  | { readonly kind: 'decide'; readonly requests: readonly CallRequest[] }
  /** They are more than a bucket holds when it is full. `call` is the first of them. */
  | { readonly kind: 'too-many'; readonly call: Call; readonly denial: Denial };

/** Of an enforced limit. `id` is the same for all calls that spend from it. */
type Bucket = { readonly id: string; readonly rule: LimitRule };

/** Of one bucket. `call` is the first that asks. `isByPath`: a unit of it is that of `isPathOfMcp`. */
type Asked = {
  readonly rule: LimitRule;
  readonly call: Call;
  readonly units: number;
  readonly isByPath: boolean;
};

/** Units whose cost is known before the call. */
const COUNTED: ReadonlySet<Unit> = new Set(['Requests', 'ToolCalls', 'Concurrency']);

const ONE_AT_A_TIME = 'The request makes several calls at once: send them one at a time.';
const CONNECT_AGAIN =
  'Until the server has answered in MCP, a call also counts as one of its path: connect again, or put "mcp" into the name of the upstream.';

/** Charges nothing. Calls of which one is forbidden stay as they are: that is the better reason. */
export function planJointCalls(governor: Governor, requests: readonly CallRequest[]): JointPlan {
  const previews = requests.map((request) => governor.check({ ...request, callerHash: () => 0 }));
  if (previews.some((preview) => preview.kind === 'deny' && preview.denial.class === 'FORBIDDEN'))
    return { kind: 'decide', requests };
  const asked = new Map<string, Asked>();
  const planned = requests.map((given, at) => {
    const buckets = bucketsOf(given.call, previews[at]?.chain?.rules ?? []);
    const request = isPathOfMcp(given.call, requests) ? withoutCharged(given, buckets, asked) : given;
    for (const { id, rule } of buckets) {
      const more = request.cost[chargeAtOf(rule)] ?? 0;
      const { units = 0, call = request.call } = asked.get(id) ?? {};
      asked.set(id, { rule, call, units: units + more, isByPath: more > 0 && request !== given });
    }
    return request;
  });
  // A limit that is shrunk grows back: there waiting helps.
  const excess = [...asked.values()].find(
    ({ rule, units }) => COUNTED.has(rule.unit) && units > rule.shape.capacity && !isAdded(rule.limit),
  );
  return excess === undefined
    ? { kind: 'decide', requests: planned }
    : { kind: 'too-many', call: excess.call, denial: denyTooMany(excess) };
}

function denyTooMany({ rule, units, isByPath }: Asked): Denial {
  const { capacity } = rule.shape;
  const detail = isByPath && units === capacity + 1 ? CONNECT_AGAIN : ONE_AT_A_TIME;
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

/** Whether it is the request once more, as the call of a plain tool: its server may not speak MCP (ADR 25). */
function isPathOfMcp({ kind, pathTool, toolNames }: Call, requests: readonly CallRequest[]): boolean {
  const isPlain = kind === 'HTTP' && pathTool === undefined && toolNames.length > 0;
  return isPlain && requests.some(({ call }) => call.pathTool !== undefined);
}

/** It reserves nothing in a unit whose buckets the calls before it are all charged to. */
function withoutCharged(
  request: CallRequest,
  buckets: readonly Bucket[],
  charged: ReadonlyMap<string, Asked>,
): CallRequest {
  const cost = Array.from(request.cost);
  for (const { unit, unitIndex } of buckets.map(({ rule }) => rule)) {
    if (unit === 'ArgumentSum') continue;
    if (buckets.some(({ id, rule }) => rule.unit === unit && !charged.has(id))) continue;
    for (const block of STRENGTHS) cost[block + unitIndex] = 0;
  }
  return { ...request, cost };
}
