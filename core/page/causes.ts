// Determines which agents are currently blocked, and why: stops, open approval requests, and denials that still apply.

import type { Approval } from '../approvals/approval.ts';
import { requestIdOf } from '../approvals/approval-denials.ts';
import { partsOfRule } from '../budgets/budget-name.ts';
import { valuesOf } from '../budgets/budget-search.ts';
import type { FixedPart } from '../call/call.ts';
import { UNIT_TABLE, UNITS } from '../call/unit.ts';
import { MINUTE_MS } from '../common/time-units.ts';
import type { Reason } from '../denial/denial.ts';
import { type Stop, type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';
import { hasWildcard, matchesGlob } from '../policy/value/glob.ts';
import { coversKeys } from '../stops/key-globs.ts';
import { activeAt, type StopAction } from '../stops/stop-action.ts';
import type { AgentActivity, LimitedDecision } from './agent-activity.ts';
import type { PageState } from './page-source.ts';
import { countsAll, type ShownLimit, type ShownLimits, toSteps } from './shown-limits.ts';
import { namespaceOfPolicy, reaches, sees, toNameKey, type ViewerContext } from './viewer-context.ts';

/** More than the jitter of any wait, and less than the shortest period of a budget. */
const MAX_JITTER_MS = 30 * MINUTE_MS;

export type NamedAgent = { readonly name: string; readonly namespace: string };

/**
 * A cause that blocks agents. `untilMs` is the earliest time at which it ends, or Infinity. A stop is listed even if it
 * blocks no agent, so that it can be lifted. `limits` contains the limit key of each agent, and `limit` is the one
 * shown in the row.
 */
export type BlockCause = { readonly agents: readonly NamedAgent[]; readonly untilMs: number } & (
  | { readonly state: 'stopped'; readonly stop: Stop | StopAction }
  | {
      readonly state: 'asks';
      readonly requests: readonly [Approval, ...Approval[]];
      readonly limit: ShownLimit | undefined;
      readonly limits: readonly ShownLimit[];
    }
  | {
      readonly state: 'denied';
      readonly denial: LimitedDecision;
      readonly limit: ShownLimit | undefined;
      readonly limits: readonly ShownLimit[];
      readonly hasOneKey: boolean;
    }
);

/** The subset of the web UI state from which blocking causes are derived. */
export type CauseInputs = Pick<PageState, 'agents' | 'stops' | 'approvals' | 'omittedKeys'> & {
  readonly limits: ShownLimits;
};

/**
 * Denial reasons that also apply to the agent's next call. Other reasons are specific to one call's tool, size or
 * format.
 */
const BLOCKING: ReadonlySet<Reason | undefined> = new Set<Reason>([
  ...UNITS.map((unit) => UNIT_TABLE[unit].reason),
  ...['BUDGET_EXHAUSTED', 'PACE_EXCEEDED', 'LIMIT_IS_ZERO', 'PROVIDER_REFUSES', 'LOOPING'],
  ...['OWNER_MISSING', 'POLICIES_MISSING', 'STATE_NOT_SAVED', 'APPROVAL_UNAVAILABLE', 'PLAN_CEILING_REACHED'],
] as Reason[]); // The cast is needed because the spread lists are inferred as plain strings.

/**
 * Returns stops, then approval requests, then denials. An agent's first cause determines its state. Pass only the
 * visible agents.
 */
export function findCauses(seen: CauseInputs, context: ViewerContext): BlockCause[] {
  const first = [...findStops(seen, context), ...findRequests(seen, context)];
  const taken = new Set(
    first.flatMap(({ agents }) => agents.map((each) => toNameKey(each.namespace, each.name))),
  );
  const free = seen.agents.filter(
    ({ namespace, agent, decisions }) => decisions.length > 0 && !taken.has(toNameKey(namespace, agent)),
  );
  return [...first, ...findDenials({ ...seen, agents: free }, context)];
}

/** Omits the decisions that `findCauses` does not read. */
export function withLatestDecisions(activity: AgentActivity): AgentActivity {
  const blocking = activity.decisions.find(({ reason }) => BLOCKING.has(reason));
  return { ...activity, decisions: activity.decisions.filter((each, at) => at === 0 || each === blocking) };
}

/** The only namespace that the stop can affect; undefined if there may be several. */
export function namespaceOfStop({ by, target: { namespace } }: Pick<Stop, 'by' | 'target'>) {
  const own = typeof by === 'string' ? undefined : by.namespace;
  return own ?? (namespace === undefined || hasWildcard(namespace) ? undefined : namespace);
}

/** Returns the namespace whose users may approve or deny a request. Undefined for a cluster budget. */
export function namespaceOfRequest({ budget, policy, namespace }: Approval): string | undefined {
  return budget === undefined ? namespace : namespaceOfPolicy(policy);
}

/**
 * Returns a grouping key, so that one verdict can cover all requests in the group. Each tool call needs a separate
 * verdict.
 */
export function groupOfRequest({ budget, id }: Approval): string {
  return budget?.rule ?? id;
}

/**
 * Returns a key that groups the denials that one sentence can describe. It includes the quota, because each run has its
 * own `--budget` under the same limit name.
 */
export function groupOfDenial(denial: LimitedDecision, limit: ShownLimit | undefined): string {
  const quota = limit === undefined ? denial.violation?.quota : toSteps(limit.row.unit, limit.view.quota);
  return [denial.reason, denial.policy, denial.limit, quota].join('\n');
}

/** Whether a call is waiting for one of these requests; undefined if that is unknown. */
export function isAnyWaiting(requests: readonly Approval[]): boolean | undefined {
  if (requests.some(({ isWaiting }) => isWaiting)) return true;
  return requests.every(({ isWaiting }) => isWaiting === false) ? false : undefined;
}

/** A stable id for a stop target: equal targets get the same id. */
export function idOfTarget(target: StopTarget, { toId }: Pick<ViewerContext, 'toId'>): string {
  return toId(JSON.stringify(TARGET_PARTS.map((part) => target[part])));
}

/** Whether a target stops every call of the agents that it names. */
export function stopsAllCalls({ user, session, tool, key, runaway }: StopTarget): boolean {
  return (user ?? session ?? tool ?? key ?? runaway) === undefined;
}

function findStops({ stops, agents }: CauseInputs, context: ViewerContext): BlockCause[] {
  const byName = groupBy(stops.length === 0 ? [] : agents, ({ agent }) => agent);
  const denied = agents.filter(({ decisions }) => decisions[0]?.reason === 'STOPPED');
  const found = activeAt(stops, context.wallMs).flatMap((stop) => {
    const { agent: glob = '*' } = stop.target;
    const namespace = namespaceOfStop(stop);
    const pool = stopsAllCalls(stop.target) ? agents : denied;
    const met = (hasWildcard(glob) ? pool : (byName.get(glob) ?? [])).filter((each) => meets(stop, each));
    if (met.length === 0 && !sees(context, namespace)) return [];
    const isOfOne = met.length === 0 && stopsAllCalls(stop.target) && !hasWildcard(glob) && namespace;
    const named = isOfOne ? [{ name: glob, namespace }] : met.map(toNamed);
    return [{ stop, named }];
  });
  return [...groupBy(found, ({ stop }) => groupOfStop(stop)).values()].map((group): BlockCause => {
    const [{ stop }] = group;
    return {
      state: 'stopped',
      stop,
      agents: distinct(group.flatMap(({ named }) => named)),
      untilMs: stop.untilMs,
    };
  });
}

/**
 * Returns a key that groups equal stops. Grouping is needed because a policy with a selector produces one stop per
 * agent.
 */
function groupOfStop({ by, target, untilMs, reason }: Stop): string {
  const isPart = typeof by !== 'string' && stopsAllCalls(target);
  return JSON.stringify([by, untilMs, reason, isPart || TARGET_PARTS.map((part) => target[part])]);
}

/**
 * Whether a stop blocks this agent. A stop on a user, session, key or runaway counts only if it denied the agent's last
 * call. A stop on a tool never counts.
 */
function meets(stop: Stop, { namespace, agent, decisions: [last], lastAllowedMs }: AgentActivity): boolean {
  const { target } = stop;
  const isNamed =
    matchesGlob(namespaceOfStop(stop) ?? target.namespace ?? '*', namespace) &&
    matchesGlob(target.agent ?? '*', agent);
  if (!isNamed || stopsAllCalls(target)) return isNamed;
  if (target.tool !== undefined || last?.reason !== 'STOPPED' || last.atMs < lastAllowedMs) return false;
  return (
    matchesGlob(target.user ?? '*', last.user) &&
    matchesGlob(target.session ?? '*', last.session) &&
    coversKeys(target, last.keys) &&
    last.detail.includes(stop.reason)
  );
}

function findRequests(
  { approvals, agents, limits }: CauseInputs,
  { shown, wallMs }: ViewerContext,
): BlockCause[] {
  const open = approvals.filter(
    ({ state, untilMs, namespace }) => state === 'open' && untilMs > wallMs && reaches(shown, namespace),
  );
  // One approval request covers all agents that share its budget, and their denials include its id.
  const waiting = groupBy(
    agents.filter(({ decisions }) => decisions[0]?.reason === 'APPROVAL_PENDING'),
    ({ decisions }) => requestIdOf(decisions[0]?.detail ?? '') ?? '',
  );
  return [...groupBy(open, groupOfRequest).values()].map((requests): BlockCause => {
    const named = requests.flatMap((each) => [each, ...(waiting.get(each.id) ?? [])]);
    const keys = requests.map(({ budget, policy }) => {
      const rule = budget && partsOfRule(budget.rule);
      return rule && limits.find(policy, rule.limit, valuesOf(rule.per, budget.key));
    });
    return {
      state: 'asks',
      requests,
      agents: distinct(named.map(toNamed)),
      untilMs: Math.min(...requests.map(({ untilMs }) => untilMs)),
      limit: keys[0],
      limits: keys.filter((each) => each !== undefined),
    };
  });
}

/**
 * Finds the denials that still block an agent. Any later allowed call ends the block. So if only one of an agent's
 * users has reached a limit, the agent alternates between Denied and Running.
 */
function findDenials(seen: CauseInputs, context: ViewerContext): BlockCause[] {
  const denied = seen.agents.flatMap((activity) => {
    const denial = activity.decisions.find(({ reason }) => BLOCKING.has(reason));
    if (denial === undefined || denial.atMs < activity.lastAllowedMs) return [];
    const limit = limitOfDecision(seen.limits, activity, denial);
    const refilledMs = context.wallMs + refillMs(denial, limit);
    const isOver =
      Math.min(endOf(denial), refilledMs) <= context.wallMs ||
      hasRoom(denial, limit) ||
      isRemoved(denial, seen, context);
    return isOver ? [] : [{ activity, denial, limit, untilMs: Math.min(endOf(denial, limit), refilledMs) }];
  });
  const groups = groupBy(denied, ({ denial, limit }) => groupOfDenial(denial, limit));
  return [...groups.values()].map((group): BlockCause => {
    const { denial, untilMs, limit } = group.reduce((a, b) => (b.untilMs < a.untilMs ? b : a));
    return {
      state: 'denied',
      denial,
      untilMs,
      limit,
      limits: group.flatMap((each) => each.limit ?? []),
      hasOneKey: group.every((each) => each.limit === limit),
      agents: group.map(({ activity }) => toNamed(activity)),
    };
  });
}

/** The limit and key that made a decision, if the viewer can see them. */
export function limitOfDecision(
  limits: ShownLimits,
  { namespace: tenant, agent }: AgentActivity,
  { policy, limit, user, session, subject, pod, upstream, keys }: LimitedDecision,
): ShownLimit | undefined {
  const fixed: Record<FixedPart, string | undefined> = {
    tenant,
    agent,
    user,
    session,
    tool: subject,
    model: subject,
    upstream,
    pod,
  };
  return limits.find(policy, limit, { ...fixed, ...keys });
}

/**
 * Returns the time at which a denial stops applying. If `limit` is a known budget, this is the exact end of its period,
 * because the reported wait includes jitter. A debt can take further periods to repay.
 */
function endOf({ reason, atMs, waitMs }: LimitedDecision, limit?: ShownLimit): number {
  const isOfBudget = reason === 'BUDGET_EXHAUSTED';
  if (waitMs === 0 && (isOfBudget || reason === 'LIMIT_IS_ZERO')) return Number.POSITIVE_INFINITY;
  const endMs = atMs + waitMs;
  if (!isOfBudget || limit?.endMs === undefined) return endMs;
  return endMs < limit.endMs + MAX_JITTER_MS ? limit.endMs : endMs - (endMs % MINUTE_MS);
}

/**
 * Returns the longest time until a rate would allow the denied call, or Infinity for other limits. The wait reported in
 * a denial can be longer, because each further denial gets a later queue position.
 */
function refillMs({ violation }: LimitedDecision, limit: ShownLimit | undefined): number {
  const { period, windowSeconds } = limit?.row ?? {};
  if (limit === undefined || period !== null || !windowSeconds || violation?.windowSeconds !== windowSeconds)
    return Number.POSITIVE_INFINITY;
  const { view, row } = limit;
  const { requested, quota } = violation;
  if (quota === 0) return Number.POSITIVE_INFINITY;
  if (toSteps(row.unit, view.remaining) >= requested) return 0;
  const spare = view.strict ? 0 : Math.max(0, toSteps(row.unit, view.burst) - requested);
  return (
    1_000 * Math.max(1, (view.resetSeconds ?? Number.POSITIVE_INFINITY) - (spare * windowSeconds) / quota)
  );
}

/** Whether the budget that denied the call has been removed from its policy. */
function isRemoved(
  { reason, policy, limit }: LimitedDecision,
  { limits, omittedKeys }: CauseInputs,
  context: ViewerContext,
): boolean {
  const isKnown = omittedKeys === 0 && sees(context, namespaceOfPolicy(policy));
  return reason === 'BUDGET_EXHAUSTED' && isKnown && !limits.has(policy, limit);
}

/**
 * Whether the limit has been raised since the denial, manually or by a policy edit. A limit of 0 that covers only tools
 * or some calls does not block the agent.
 */
function hasRoom({ reason, violation }: LimitedDecision, limit: ShownLimit | undefined): boolean {
  if (limit === undefined || violation === undefined) return reason === 'LIMIT_IS_ZERO';
  const { quota, used, unit, isShadow } = limit.row;
  if (isShadow) return true;
  if (reason === 'LIMIT_IS_ZERO') return quota > 0 || unit === 'ToolCalls' || !countsAll(limit.view);
  const left = quota - used;
  return reason === 'BUDGET_EXHAUSTED' && left > violation.remaining && left >= violation.requested;
}

function toNamed({
  agent: name,
  namespace,
}: {
  readonly agent: string;
  readonly namespace: string;
}): NamedAgent {
  return { name, namespace };
}

function distinct(agents: readonly NamedAgent[]): NamedAgent[] {
  return [...new Map(agents.map((each) => [toNameKey(each.namespace, each.name), each])).values()];
}

function groupBy<T>(all: readonly T[], keyOf: (each: T) => string): Map<string, [T, ...T[]]> {
  // The cast is safe because `groupBy` never creates an empty group.
  return Map.groupBy(all, keyOf) as Map<string, [T, ...T[]]>;
}
