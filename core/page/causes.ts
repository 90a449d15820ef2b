// What blocks which agents now: stops, open requests, and denials that have not ended.

import type { Approval } from '../approval/approval.ts';
import type { Reason } from '../denial/denial.ts';
import { partsOfRule } from '../extra/budget-name.ts';
import { valuesOf } from '../extra/budget-search.ts';
import { type Stop, type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';
import { hasWildcard, matchesGlob } from '../policy/value/glob.ts';
import { activeAt, type StopAct } from '../stop/stop-act.ts';
import type { AgentActivity, LimitedDecision } from './agent-activity.ts';
import type { PageState } from './page-source.ts';
import { countsAll, type ShownLimit, type ShownLimits, toSteps } from './shown-limits.ts';
import { namespaceOfPolicy, reaches, type Sight, sees, toPlace } from './sight.ts';

export type Named = { readonly name: string; readonly namespace: string };

/** `untilMs`: the soonest end, Infinity where there is none. A stop may block nobody, and is a cause all the same: it can be lifted. */
export type Cause = { readonly agents: readonly Named[]; readonly untilMs: number } & (
  | { readonly state: 'stopped'; readonly stop: Stop | StopAct }
  | {
      readonly state: 'asks';
      readonly requests: readonly [Approval, ...Approval[]];
      readonly limit: ShownLimit | undefined;
    }
  | {
      readonly state: 'denied';
      readonly denial: LimitedDecision;
      readonly limit: ShownLimit | undefined;
      readonly hasOneKey: boolean;
    }
);

/** What a look at the state has found of it. */
export type Seen = Pick<PageState, 'agents' | 'stops' | 'approvals' | 'omittedKeys'> & {
  readonly limits: ShownLimits;
};

/** These deny the next call too. Any other reason is about one call: its tool, its size, its form. */
const BLOCKING: ReadonlySet<Reason | undefined> = new Set<Reason>([
  ...['REQUEST_RATE_EXCEEDED', 'TOOL_RATE_EXCEEDED', 'TOKEN_RATE_EXCEEDED', 'SPEND_RATE_EXCEEDED'],
  ...['COMPUTE_RATE_EXCEEDED', 'CONCURRENCY_EXCEEDED', 'SESSIONS_EXCEEDED', 'SUM_RATE_EXCEEDED'],
  ...['BUDGET_EXHAUSTED', 'PACE_EXCEEDED', 'LIMIT_IS_ZERO', 'PROVIDER_REFUSES', 'LOOPING'],
  ...['OWNER_MISSING', 'POLICIES_MISSING', 'STATE_NOT_SAVED', 'APPROVAL_UNAVAILABLE'],
] as Reason[]); // Spread lists are inferred as strings.

/** Stops, then requests, then denials: an agent is in the state of its first cause. `seen.agents` are those in sight. */
export function findCauses(seen: Seen, sight: Sight): Cause[] {
  const first = [...findStops(seen, sight), ...findRequests(seen, sight)];
  const taken = new Set(
    first.flatMap(({ agents }) => agents.map((each) => toPlace(each.namespace, each.name))),
  );
  const free = seen.agents.filter(
    ({ namespace, agent, decisions }) => decisions.length > 0 && !taken.has(toPlace(namespace, agent)),
  );
  return [...first, ...findDenials({ ...seen, agents: free }, sight)];
}

/** The one namespace that it can stop; undefined where there may be more. */
export function namespaceOfStop({ by, target: { namespace } }: Pick<Stop, 'by' | 'target'>) {
  const own = typeof by === 'string' ? undefined : by.namespace;
  return own ?? (namespace === undefined || hasWildcard(namespace) ? undefined : namespace);
}

/** Who may answer it: a budget of the cluster belongs to no namespace. */
export function namespaceOfRequest({ budget, policy, namespace }: Approval): string | undefined {
  return budget === undefined ? namespace : namespaceOfPolicy(policy);
}

/** The same for requests that one answer can be for. Each tool call has an answer of its own. */
export function groupOfRequest({ budget, id }: Approval): string {
  return budget?.rule ?? id;
}

/** The same for the same target. */
export function idOfTarget(target: StopTarget, { toId }: Pick<Sight, 'toId'>): string {
  return toId(JSON.stringify(TARGET_PARTS.map((part) => target[part])));
}

/** It stops every call of the agents that it names. */
export function isWhole({ user, session, tool, runaway }: StopTarget): boolean {
  return (user ?? session ?? tool ?? runaway) === undefined;
}

function findStops({ stops, agents }: Seen, sight: Sight): Cause[] {
  const byName = groupBy(stops.length === 0 ? [] : agents, ({ agent }) => agent);
  const denied = agents.filter(({ decisions }) => decisions[0]?.reason === 'STOPPED');
  const found = activeAt(stops, sight.wallMs).flatMap((stop) => {
    const { agent: glob = '*' } = stop.target;
    const namespace = namespaceOfStop(stop);
    const pool = isWhole(stop.target) ? agents : denied;
    const met = (hasWildcard(glob) ? pool : (byName.get(glob) ?? [])).filter((each) => meets(stop, each));
    if (met.length === 0 && !sees(sight, namespace)) return [];
    const isOfOne = met.length === 0 && isWhole(stop.target) && !hasWildcard(glob) && namespace;
    const named = isOfOne ? [{ name: glob, namespace }] : met.map(toNamed);
    return [{ stop, named }];
  });
  return [...groupBy(found, ({ stop }) => groupOfStop(stop)).values()].map((group): Cause => {
    const [{ stop }] = group;
    return {
      state: 'stopped',
      stop,
      agents: distinct(group.flatMap(({ named }) => named)),
      untilMs: stop.untilMs,
    };
  });
}

/** The stop of a policy with a selector comes as one for each agent. */
function groupOfStop({ by, target, untilMs, reason }: Stop): string {
  const isPart = typeof by !== 'string' && isWhole(target);
  return JSON.stringify([by, untilMs, reason, isPart || TARGET_PARTS.map((part) => target[part])]);
}

/** A stop of a user, a session or a runaway blocks an agent whose last call it has denied. One of a tool blocks none. */
function meets(stop: Stop, { namespace, agent, decisions: [last], lastAllowedMs }: AgentActivity): boolean {
  const { target } = stop;
  const isNamed =
    matchesGlob(namespaceOfStop(stop) ?? target.namespace ?? '*', namespace) &&
    matchesGlob(target.agent ?? '*', agent);
  if (!isNamed || isWhole(target)) return isNamed;
  if (target.tool !== undefined || last?.reason !== 'STOPPED' || last.atMs < lastAllowedMs) return false;
  return (
    matchesGlob(target.user ?? '*', last.user) &&
    matchesGlob(target.session ?? '*', last.session) &&
    last.detail.includes(stop.reason)
  );
}

function findRequests({ approvals, agents, limits }: Seen, { shown, wallMs }: Sight): Cause[] {
  const open = approvals.filter(
    ({ state, untilMs, namespace }) => state === 'open' && untilMs > wallMs && reaches(shown, namespace),
  );
  // One request stands for all agents that share its budget. Their denials name it.
  const waiting = groupBy(
    agents.filter(({ decisions }) => decisions[0]?.reason === 'APPROVAL_PENDING'),
    ({ decisions }) => /request (\w+)/.exec(decisions[0]?.detail ?? '')?.[1] ?? '',
  );
  return [...groupBy(open, groupOfRequest).values()].map((requests): Cause => {
    const named = requests.flatMap((each) => [each, ...(waiting.get(each.id) ?? [])]);
    const [{ budget, policy }] = requests;
    const rule = budget && partsOfRule(budget.rule);
    return {
      ...{ state: 'asks', requests, agents: distinct(named.map(toNamed)) },
      untilMs: Math.min(...requests.map(({ untilMs }) => untilMs)),
      limit: rule && limits.find(policy, rule.limit, valuesOf(rule.per, budget.key)),
    };
  });
}

function findDenials(seen: Seen, sight: Sight): Cause[] {
  const denied = seen.agents.flatMap((activity) => {
    const denial = activity.decisions.find(({ reason }) => BLOCKING.has(reason));
    if (denial === undefined || denial.atMs < activity.lastAllowedMs) return [];
    const limit = limitOfDecision(seen.limits, activity, denial);
    const refilledMs = sight.wallMs + refillMs(denial, limit);
    const isOver =
      Math.min(endOf(denial), refilledMs) <= sight.wallMs ||
      hasRoom(denial, limit) ||
      isRemoved(denial, seen, sight);
    return isOver ? [] : [{ activity, denial, limit, untilMs: Math.min(endOf(denial, limit), refilledMs) }];
  });
  const groups = groupBy(denied, ({ denial }) => [denial.reason, denial.policy, denial.limit].join('\n'));
  return [...groups.values()].map((group): Cause => {
    const { denial, untilMs, limit } = group.reduce((a, b) => (b.untilMs < a.untilMs ? b : a));
    return {
      state: 'denied',
      denial,
      untilMs,
      limit,
      hasOneKey: group.every((each) => each.limit === limit),
      agents: group.map(({ activity }) => toNamed(activity)),
    };
  });
}

/** The key that decided, where it is in sight. */
export function limitOfDecision(
  limits: ShownLimits,
  { namespace: tenant, agent }: AgentActivity,
  { policy, limit, user, session, subject }: LimitedDecision,
): ShownLimit | undefined {
  return limits.find(policy, limit, { tenant, agent, user, session, tool: subject, model: subject });
}

/** The wait that a call is told has jitter: with `limit`, a budget ends exactly with its period. */
function endOf({ reason, atMs, waitMs }: LimitedDecision, limit?: ShownLimit): number {
  const isOfBudget = reason === 'BUDGET_EXHAUSTED';
  if (waitMs === 0 && (isOfBudget || reason === 'LIMIT_IS_ZERO')) return Number.POSITIVE_INFINITY;
  return (isOfBudget ? limit?.endMs : undefined) ?? atMs + waitMs;
}

/** The time until a rate has room for that call, at most; Infinity for other limits. Each further denial is told a later place than that. */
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

/** Its budget is in no policy any more. */
function isRemoved(
  { reason, policy, limit }: LimitedDecision,
  { limits, omittedKeys }: Seen,
  sight: Sight,
): boolean {
  const isKnown = omittedKeys === 0 && sees(sight, namespaceOfPolicy(policy));
  return reason === 'BUDGET_EXHAUSTED' && isKnown && !limits.has(policy, limit);
}

/** More was given since, by a person or by the policy. A limit of 0 on tools or on some calls forbids these alone. */
function hasRoom({ reason, violation }: LimitedDecision, limit: ShownLimit | undefined): boolean {
  if (limit === undefined || violation === undefined) return reason === 'LIMIT_IS_ZERO';
  const { quota, used, unit, isShadow } = limit.row;
  if (isShadow) return true;
  if (reason === 'LIMIT_IS_ZERO') return quota > 0 || unit === 'ToolCalls' || !countsAll(limit.view);
  const left = quota - used;
  return reason === 'BUDGET_EXHAUSTED' && left > violation.remaining && left >= violation.requested;
}

function toNamed({ agent: name, namespace }: { readonly agent: string; readonly namespace: string }): Named {
  return { name, namespace };
}

function distinct(agents: readonly Named[]): Named[] {
  return [...new Map(agents.map((each) => [toPlace(each.namespace, each.name), each])).values()];
}

function groupBy<T>(all: readonly T[], keyOf: (each: T) => string): Map<string, [T, ...T[]]> {
  // No group is empty.
  return Map.groupBy(all, keyOf) as Map<string, [T, ...T[]]>;
}
