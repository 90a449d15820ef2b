// Rules, calls and costs with defaults, so that a test specifies only the relevant fields.

import { type Call, UNKNOWN } from '../../core/call/call.ts';
import {
  type CallCost,
  KNOWN_LEARNED,
  KNOWN_STRICT,
  LEARNED,
  NOTHING,
  STRICT,
  TYPICAL,
} from '../../core/call/cost.ts';
import {
  type CostVector,
  createCostVector,
  UNIT_INDEX,
  type Unit,
  VECTOR_UNITS,
} from '../../core/call/unit.ts';
import type { SharedCall } from '../../core/lease/protocol/shared-call.ts';
import type { LimitRule, RuleOverride, ToolRule } from '../../core/policy/plan.ts';

/** An enforced rule that denies immediately. Its id is derived from its names, unit, `per` and window, as in a plan. */
export function createRule(given: Partial<LimitRule> & Pick<LimitRule, 'shape'>): LimitRule {
  const unit = given.unit ?? 'Requests';
  const limit = given.limit ?? 'limit';
  const per = given.per ?? [];
  return {
    id: `RateLimitPolicy/agents/policy/${limit}/${unit}/${per.join('+')}/${given.shape.windowMs}`,
    namespace: 'agents',
    policy: 'policy',
    revision: 1,
    limit,
    unit,
    unitIndex: UNIT_INDEX[unit === 'ArgumentSum' ? 'Requests' : unit],
    per,
    match: {},
    quota: given.shape.windowMs === 0 ? given.shape.capacity : given.shape.limit,
    strict: false,
    reserve: 'Learned',
    maxWaitMs: 0,
    agentTools: 'Named',
    maxEndWaitMs: given.maxWaitMs ?? 0,
    warnAt: [],
    shadow: false,
    shared: false,
    failureMode: 'Share',
    ...given,
  };
}

/** A tool rule, empty by default. */
export function createToolRule(given: Partial<ToolRule> = {}): ToolRule {
  return {
    namespace: 'agents',
    policy: 'policy',
    revision: 1,
    restricted: [],
    restrictedCalls: [],
    restrictedActions: [],
    agentTools: 'Named',
    hides: false,
    longRunning: [],
    allowed: undefined,
    shadow: false,
    ...given,
  };
}

/** A model call of agent `a`. Unless it has lists, it can be sent to an owner as it is. */
export function createCall(given?: Partial<Call & SharedCall>): Call & SharedCall;
export function createCall(given: Partial<Call>): Call;
export function createCall(given: Partial<Call> = {}): Call {
  return {
    kind: 'LLM',
    tenant: 'agents',
    agent: 'a',
    user: UNKNOWN,
    userVerified: false,
    agentListed: true,
    session: 's',
    tool: UNKNOWN,
    toolNames: [],
    model: 'm',
    upstream: 'openai',
    pod: 'pod',
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
    ...given,
  };
}

/** Amounts by unit; units that are not named are 0. */
export function amounts(given: Partial<Record<Unit, number>>): CostVector {
  const vector = createCostVector();
  for (const unit of VECTOR_UNITS) vector[UNIT_INDEX[unit]] = given[unit] ?? 0;
  return vector;
}

/** A cost that is the same for Learned and Strict limits. By default, all of it is known. */
export function costOf(charged: Partial<Record<Unit, number>>, known = charged): CallCost {
  const cost = new Float64Array(NOTHING + 1);
  for (const block of [LEARNED, STRICT, TYPICAL]) cost.set(amounts(charged), block);
  for (const block of [KNOWN_LEARNED, KNOWN_STRICT]) cost.set(amounts(known), block);
  return cost;
}

/** The rule with overrides: for each a key, its amount, and when it expires. The burst changes in proportion. */
export function withOverrides(
  rule: LimitRule,
  ...overrides: readonly (readonly [key: RuleOverride['key'], quota: number, untilMs?: number])[]
): LimitRule {
  const { capacity, windowMs } = rule.shape;
  return {
    ...rule,
    overrides: overrides.map(([key, quota, untilMs = Number.POSITIVE_INFINITY]) => {
      const burst = rule.quota === 0 ? quota : Math.ceil((capacity * quota) / rule.quota);
      const shape = { ...rule.shape, capacity: burst, limit: windowMs === 0 ? 0 : quota };
      return { key, untilMs, rule: { ...rule, shape, quota } };
    }),
  };
}
