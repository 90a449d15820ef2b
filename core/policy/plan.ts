// Turns valid policies into the flat rules that the engine enforces.

import { BUDGET_WINDOW_MS, type BucketShape } from '../bucket/bucket-shape.ts';
import type { Call, CustomValues, KeyPart } from '../call/call.ts';
import { METERED_UNITS, UNIT_INDEX, type Unit, WITH_CACHE_READS } from '../call/unit.ts';
import { limitLabel, type PolicyName, policyLabel } from '../denial/denial.ts';
import type { PolicyMessages } from '../denial/policy-message.ts';
import { adaptingAt } from './adapting-limits.ts';
import {
  type Adaptive,
  type AgentTools,
  agentToolsOf,
  type Bound,
  type CheaperModel,
  type FailureMode,
  type Limit,
  type Match,
  type Mode,
  type OnLimit,
  type Override,
  type Policy,
  type Rate,
  type Sessions,
} from './policy.ts';
import { type Priorities, type PriorityRule, prioritiesOf, priorityRulesOf } from './priority.ts';
import type { Stop } from './stop-rule.ts';
import { capOf } from './strict.ts';
import type { TenantScope } from './tenant-scope.ts';
import { type LabelSet, matchesLabels, NAMESPACE_NAME_LABEL } from './value/selector.ts';

/** One rate, budget or `max` of a limit, with one bucket per key. A limit with two rates makes two rules. */
export type LimitRule = TenantScope & {
  /**
   * Identifies the rule's buckets, without the key values: policy, limit name, unit, `per`, and window or period. Rules
   * with the same id in two revisions of a policy share buckets, so editing the numbers keeps the usage. For an edited
   * window, see core/key/key-table.ts.
   */
  readonly id: string;
  /** The policy's namespace, or undefined for a ClusterRateLimitPolicy. */
  readonly namespace: string | undefined;
  readonly policy: string;
  /** See `Policy.project`. */
  readonly project?: string;
  readonly revision: number;
  readonly limit: string;
  readonly unit: Unit;
  /** The summed argument, for unit ArgumentSum. */
  readonly argument?: string;
  /** The index of the counted amount in cost vectors. */
  readonly unitIndex: number;
  readonly per: readonly KeyPart[];
  readonly match: Match;
  /** The policy's `knownDomains`, for `match.when`. */
  readonly knownDomains?: readonly string[] | undefined;
  readonly agentTools: AgentTools;
  readonly uncountedToolCalls?: Policy['uncountedToolCalls'];
  readonly shape: BucketShape;
  /** Variants of this rule for some keys. The first that matches applies. */
  readonly overrides?: readonly RuleOverride[];
  /** When a budget keeps margins for running calls (core/bucket/margins.ts). Absent if it never does. */
  readonly assumeMaxCost?: 'Always' | 'WhenUncertain';
  /** This field and the next three are copied from `Limit`. */
  readonly listsUsers?: true;
  readonly tellModelAtPercent?: number;
  readonly headStartPercent?: number;
  readonly cheaperModels?: readonly CheaperModel[];
  /** The configured limit: units per window, or the maximum number of concurrent calls. */
  readonly quota: number;
  /** If true, a call's maximum cost is not clamped to the bucket size. */
  readonly strict: boolean;
  readonly reserve: 'Strict' | 'Learned';
  /** Longest hold in milliseconds; 0 denies immediately. */
  readonly maxWaitMs: number;
  /**
   * The longest hold for a call that is only waiting for other calls to end. Applies only if the client sent a
   * deadline.
   */
  readonly maxEndWaitMs: number;
  /** Set if approval is requested when this budget is used up. */
  readonly needsApproval?: true;
  /** Warning thresholds in percent, ascending. */
  readonly warnAt: readonly number[];
  readonly shadow: boolean;
  /** If true, an owner keeps the buckets. A call must reserve at the owner, or spend from a leased share. */
  readonly shared: boolean;
  /** Applies to shared rules only. A budget is always Closed. */
  readonly failureMode: FailureMode;
  /** Set on a token bucket that matters only in an outage, and that views omit. See `withFallbackRule`. */
  readonly isFallback?: true;
  /** Set if this rule is reduced while its target upstreams are unhealthy. Only one rule per limit has it. */
  readonly adaptive?: Adaptive;
  /** These narrow a rule that an adaptive limit adds. They may read only the parts in the `per` of active rules. */
  readonly appliesToTarget?: (call: Call) => boolean;
  readonly appliesToCaller?: (call: Call) => boolean;
  /** Set if the rule belongs to another agent. It then applies only to calls made on that agent's behalf. */
  readonly isDelegated?: true;
  /** An enforced budget with scope AllClusters: a hub owns it, and clusters draw from it. */
  readonly spansClusters?: true;
  /** True if the buckets are saved in the state folder, so that the limit holds across all processes that use it. */
  readonly isMachineWide?: boolean;
  /** The `resetAfterIdle` of a budget. */
  readonly idleMs?: number;
  /**
   * If `per` includes list-valued claims, the member of each list that this bucket counts. Set only on the rules in a
   * call's chain.
   */
  readonly members?: CustomValues | undefined;
  /** Set with `members` if the call's buckets cannot be determined. The call is then denied. */
  readonly keyProblem?: 'omitted' | 'too-many';
};

/** `rule` shares the base rule's id and buckets, but has a different `shape` and `quota`, and no overrides. */
export type RuleOverride = Pick<Override, 'key' | 'untilMs'> & { readonly rule: LimitRule };

/** The session bounds of one policy. */
export type SessionRule = Sessions & TenantScope & { readonly policy: PolicyName; readonly mode: Mode };

/** The `planCeilingPercent` of one policy. */
export type CeilingRule = { readonly percent: number; readonly policy: PolicyName; readonly mode: Mode };

/** The policy that a rule comes from. */
export function policyOf({ namespace, policy, revision }: LimitRule | ToolRule): PolicyName {
  return { namespace, name: policy, revision };
}

/** The display name of a rule's limit. See `limitLabel`. */
export function ruleLabel(rule: LimitRule): string {
  return limitLabel(policyLabel(policyOf(rule)), rule.limit);
}

/** The tool rules of one policy. */
export type ToolRule = Pick<
  Policy,
  | 'restrictedCalls'
  | 'restrictedActions'
  | 'longRunning'
  | 'requireApproval'
  | 'knownDomains'
  | 'uncountedToolCalls'
> &
  TenantScope & {
    /** The policy's namespace, or undefined for a ClusterRateLimitPolicy. */
    readonly namespace: string | undefined;
    readonly policy: string;
    readonly revision: number;
    readonly restricted: readonly string[];
    readonly allowed: readonly string[] | undefined;
    readonly agentTools: AgentTools;
    /** If true, tools that the policy denies by name are removed from model requests. */
    readonly hides: boolean;
    readonly shadow: boolean;
  };

/** Everything that applies to one agent process, ready to enforce. Immutable. */
export type PolicySet = {
  readonly revision: number;
  /**
   * At a sidecar, this number changes with every new plan, even if only the labels changed and the revision is the
   * same.
   */
  readonly generation?: number;
  readonly rules: readonly LimitRule[];
  readonly tools: readonly ToolRule[];
  /** The session bounds. Defaults to none. */
  readonly sessions?: readonly SessionRule[];
  /** The ceilings on subscription plans. Defaults to none. */
  readonly ceilings?: readonly CeilingRule[];
  /** The agent's priorities. Default: Normal. */
  readonly priorities?: Priorities;
  /**
   * At an owner, true if some policy in the revision could not be parsed. Sidecars may then have limits that the owner
   * lacks.
   */
  readonly isPartial?: boolean;
  /** For an owner: the priority rules of all agents. */
  readonly priorityRules?: readonly PriorityRule[];
};

/** The labels that selectors are matched against: the agent's labels and its namespace's labels. */
export type Selectable = { readonly labels: LabelSet; readonly namespaceLabels: LabelSet };

/** The scope of limits: one process, or all processes of the same control plane. */
export type LimitScope = 'process' | 'cluster';

/** The rules of all policies that select this agent, in the order given. */
export function planPolicySet(
  policies: readonly Policy[],
  agent: Selectable,
  revision: number,
  reach: LimitScope = 'process',
): PolicySet {
  const selected = policies.filter((policy) => selects(policy, agent, reach));
  return {
    revision,
    rules: selected.flatMap((policy) =>
      policy.limits.flatMap((limit) =>
        toRules(policy, limit, revision, reach === 'cluster' && isShareable(limit)),
      ),
    ),
    tools: selected.flatMap((policy) => toToolRules(policy, revision)),
    sessions: selected.flatMap(({ namespace, name, mode, sessions }) =>
      sessions === undefined ? [] : [{ ...sessions, mode, policy: { namespace, name, revision } }],
    ),
    ceilings: selected.flatMap(({ namespace, name, mode, planCeilingPercent: percent }) =>
      percent === undefined ? [] : [{ percent, mode, policy: { namespace, name, revision } }],
    ),
    priorities: prioritiesOf(priorityRulesOf(selected)),
  };
}

/** The stops of all policies that select this agent. */
export function planStops(
  policies: readonly Policy[],
  agent: Selectable,
  revision: number,
  reach: LimitScope,
): Stop[] {
  return policies
    .filter((policy) => selects(policy, agent, reach))
    .flatMap(({ namespace, name, stops }) =>
      stops.map((stop) => ({ ...stop, by: { namespace, name, revision } })),
    );
}

/** The messages of all policies, because the limits of another agent can deny a call that is made on its behalf. */
export function planMessages(policies: readonly Policy[]): PolicyMessages {
  return new Map(
    policies.flatMap((policy) => (policy.denialMessage ? [[policyLabel(policy), policy.denialMessage]] : [])),
  );
}

/**
 * Whether the limit needs an owner, because several processes can make calls under the same key. A pod or session key
 * is confined to one process, but budgets always have an owner, so that they outlive the pod or session.
 */
export function isShareable({ per, bound }: Limit): boolean {
  return bound.kind === 'budget' || !(per.includes('pod') || per.includes('session'));
}

/**
 * Whether the policy applies to this agent. Both selectors must match. In a cluster, a namespaced policy applies only
 * to agents of its namespace. In a single process, the policy's namespace is ignored.
 */
export function selects(
  { namespace, selector, namespaceSelector }: Policy,
  { labels, namespaceLabels }: Selectable,
  reach: LimitScope,
): boolean {
  const isNear =
    reach === 'process' || namespace === undefined || namespaceLabels[NAMESPACE_NAME_LABEL] === namespace;
  return isNear && matchesLabels(selector, labels) && matchesLabels(namespaceSelector, namespaceLabels);
}

/** The start of the ids of a policy's rules, including the last slash. */
export function ruleIdPrefixOf({
  namespace,
  name,
  project,
}: Pick<Policy, 'namespace' | 'name' | 'project'>): string {
  const kind = namespace === undefined ? 'ClusterRateLimitPolicy' : `RateLimitPolicy/${namespace}`;
  return `${kind}/${project ? `@${project}/` : ''}${name}/`;
}

/** Extracts the namespace from a rule id. Returns undefined if the rule belongs to a ClusterRateLimitPolicy. */
export function namespaceOfRule(id: string): string | undefined {
  const [kind, namespace] = id.split('/', 2);
  return kind === 'RateLimitPolicy' ? namespace : undefined;
}

/** Whether the ids of two rules are equal except for their last part, the period or window. */
export function differsOnlyInPeriod({ id }: LimitRule, other: LimitRule): boolean {
  return id !== other.id && other.id.startsWith(id.slice(0, id.lastIndexOf('/') + 1));
}

/** The longest hold if a policy sets no `maxWait`. */
const DEFAULT_MAX_WAIT_MS = 2_000;

/** The largest valid `maxWait`. */
const LONGEST_WAIT_MS = 60_000;

/** The bounds on a hold if a policy has no `onLimit`. */
export const DEFAULT_HOLDS = holdsOf({ kind: 'Hold', maxWaitMs: undefined });

function holdsOf(onLimit: OnLimit): Pick<LimitRule, 'maxWaitMs' | 'maxEndWaitMs' | 'needsApproval'> {
  if (onLimit.kind === 'Ask') return { ...DEFAULT_HOLDS, needsApproval: true };
  if (onLimit.kind === 'Deny') return { maxWaitMs: 0, maxEndWaitMs: 0 };
  const { maxWaitMs = DEFAULT_MAX_WAIT_MS, maxWaitMs: maxEndWaitMs = LONGEST_WAIT_MS } = onLimit;
  return { maxWaitMs, maxEndWaitMs };
}

type RuleBucket = Pick<LimitRule, 'shape' | 'quota' | 'strict'>;

/** The rules of one limit: one for each rate, and the fallback rules of a shared limit. */
export function toRules(policy: Policy, limit: Limit, revision: number, shared: boolean): LimitRule[] {
  const rules = toBuckets(limit.unit, limit.bound).map(
    ({ shape, quota, strict }, at): LimitRule => ({
      id: [
        ruleIdPrefixOf(policy) + limit.name,
        limit.unit,
        limit.per.join('+').replaceAll('/', '~'),
        shape.calendar?.period ?? shape.windowMs,
      ].join('/'),
      namespace: policy.namespace,
      policy: policy.name,
      ...(policy.project !== undefined && { project: policy.project }),
      revision,
      limit: limit.name,
      unit: limit.unit,
      unitIndex: positionOf(limit),
      per: limit.per,
      knownDomains: policy.knownDomains,
      match: limit.match,
      agentTools: agentToolsOf(policy),
      uncountedToolCalls: policy.uncountedToolCalls,
      shape,
      quota,
      strict,
      reserve: strict || limit.unit === 'ArgumentSum' ? 'Strict' : limit.reserve,
      ...holdsOf(limit.onLimit),
      ...optionsOf(limit),
      warnAt: limit.warnAt,
      shadow: limit.mode === 'Shadow',
      shared,
      failureMode: limit.bound.kind === 'budget' ? 'Closed' : policy.failureMode,
      ...(policy.adaptive !== undefined && at === adaptingAt(limit) && { adaptive: policy.adaptive }),
      ...(policy.isAlwaysOn && { isMachineWide: limit.bound.kind !== 'budget' && limit.unit !== 'Sessions' }),
    }),
  );
  const { overrides, unit } = limit;
  const own = rules.map((rule) => ({
    ...rule,
    ...(overrides && {
      overrides: overrides.map(({ key, untilMs, bound }) => ({
        key,
        untilMs,
        rule: { ...rule, ...toBuckets(unit, bound)[0] },
      })),
    }),
  }));
  return shared ? own.flatMap(withFallbackRule) : own;
}

/** Whether `withFallbackRule` pairs this rule with a token bucket if it is shared. */
export function isImpliedLog({ shape, strict }: LimitRule): boolean {
  return shape.side === 'Log' && !strict;
}

/**
 * Returns the rules that enforce a shared rule. A log cannot be divided among sidecars, so a token bucket of the same
 * rate counts the same calls. The bucket allows whatever the log allows, and matters only in an outage, when sidecars
 * fall back on their parts of it. It keeps the rule's id, because it is the only rule that older versions know.
 */
export function withFallbackRule(rule: LimitRule): LimitRule[] {
  if (!isImpliedLog(rule)) return [rule];
  const id = rule.id.replace(/\/\d+$/, '~log$&');
  return [
    withEachVariant(rule, ({ adaptive: _, ...each }) => ({ ...each, id, failureMode: 'Open' })),
    withEachVariant(rule, ({ shape: { side: _, ...shape }, ...each }) => ({
      ...each,
      shape,
      warnAt: [],
      isFallback: true,
    })),
  ];
}

function withEachVariant(rule: LimitRule, change: (variant: LimitRule) => LimitRule): LimitRule {
  const overrides = rule.overrides?.map((override) => ({ ...override, rule: change(override.rule) }));
  return { ...change(rule), ...(overrides && { overrides }) };
}

/** When the limit, if enforced, assumes the maximum cost of running calls; undefined if it never does. */
export function assumedMaxCostOf(limit: Limit): LimitRule['assumeMaxCost'] {
  const { assumeMaxCost = 'Always', bound, unit, reserve } = limit;
  const isEstimatedBudget = bound.kind === 'budget' && reserve === 'Learned' && METERED_UNITS.has(unit);
  return isEstimatedBudget && assumeMaxCost !== 'Never' ? assumeMaxCost : undefined;
}

/** The optional fields of a rule, which most limits do not have. */
function optionsOf(limit: Limit): Partial<LimitRule> {
  const { argument, headStartPercent, tellModelAtPercent, cheaperModels, bound, spansClusters } = limit;
  const assumeMaxCost = limit.mode === 'Enforce' ? assumedMaxCostOf(limit) : undefined;
  return {
    ...(assumeMaxCost && { assumeMaxCost }),
    ...(spansClusters && limit.mode === 'Enforce' && { spansClusters }),
    ...(limit.listsUsers && { listsUsers: true }),
    ...(argument !== undefined && { argument }),
    ...(headStartPercent !== undefined && { headStartPercent }),
    ...(tellModelAtPercent !== undefined && { tellModelAtPercent }),
    ...(cheaperModels !== undefined && { cheaperModels }),
    ...(bound.kind === 'budget' && bound.idleMs !== undefined && { idleMs: bound.idleMs }),
  };
}

function positionOf({ unit, countsCacheReads }: Limit): number {
  // Treat ArgumentSum like ToolCalls, because both are refunded only if the tool did not run.
  if (unit === 'ArgumentSum') return UNIT_INDEX.ToolCalls;
  const isCounted = countsCacheReads && (unit === 'InputTokens' || unit === 'TotalTokens');
  return isCounted ? WITH_CACHE_READS[unit] : UNIT_INDEX[unit];
}

function toBuckets(unit: Unit, bound: Bound): RuleBucket[] {
  switch (bound.kind) {
    case 'max':
      return [{ shape: { capacity: bound.max, limit: 0, windowMs: 0 }, quota: bound.max, strict: false }];
    case 'budget': {
      const { limit, calendar } = bound;
      const shape = { capacity: limit, limit, windowMs: BUDGET_WINDOW_MS, calendar };
      return [{ shape, quota: limit, strict: false }];
    }
    case 'rates':
      return bound.rates.map((rate) => ({
        shape: toShape(unit, rate),
        quota: rate.limit,
        strict: rate.strict,
      }));
  }
}

function toShape(unit: Unit, rate: Rate): BucketShape {
  const { limit, windowMs, burst } = rate;
  if (unit === 'Sessions') return { capacity: limit, limit, windowMs, side: 'Sessions' };
  const cap = capOf(unit, rate);
  if (cap === 'Log') return { capacity: limit, limit, windowMs, side: 'Log' };
  return { capacity: burst, limit: cap === 'Bucket' ? limit - burst : limit, windowMs };
}

function toToolRules(policy: Policy, revision: number): ToolRule[] {
  const { restrictedTools, restrictedCalls, restrictedActions, longRunning } = policy;
  const lists = [
    restrictedTools,
    restrictedCalls,
    restrictedActions,
    longRunning,
    policy.requireApproval ?? [],
  ];
  if (lists.every(({ length }) => length === 0) && policy.allowedTools === undefined) return [];
  return [
    {
      namespace: policy.namespace,
      policy: policy.name,
      revision,
      knownDomains: policy.knownDomains,
      restricted: restrictedTools,
      restrictedCalls,
      restrictedActions,
      requireApproval: policy.requireApproval,
      allowed: policy.allowedTools,
      agentTools: agentToolsOf(policy),
      hides: policy.hideRestrictedTools,
      uncountedToolCalls: policy.uncountedToolCalls,
      longRunning,
      shadow: policy.mode === 'Shadow',
    },
  ];
}
