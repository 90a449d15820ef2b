// Groups blocked agents by cause: a stop, an open approval request, a limit, or a fault.

import type { Approval } from '../approvals/approval.ts';
import { partsOfRule } from '../budgets/budget-name.ts';
import { valuesOf } from '../budgets/budget-search.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import { OVERFLOW_DETAIL } from '../decide/deny.ts';
import { policyLabel, type Reason } from '../denial/denial.ts';
import { REASON_RULES } from '../denial/deny-class.ts';
import { type Stop, type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';
import { hasWildcard } from '../policy/value/glob.ts';
import { activeAt } from '../stops/stop-action.ts';
import { isBroad, MAX_KEYS } from '../view/limit-view.ts';
import type { AgentActivity, LimitedDecision } from './agent-activity.ts';
import type { PageState, PageStop } from './page-source.ts';
import type { ShownLimit, ShownLimits } from './shown-limits.ts';
import { type DenyingLimit, endOf, type Standing, stopsAllCalls } from './standing.ts';
import { namespaceOfPolicy, reaches, sees, toNameKey, type ViewerContext } from './viewer-context.ts';

export type NamedAgent = { readonly name: string; readonly namespace: string };

/**
 * A cause that denies calls of agents. `untilMs` is the time at which it ends, or Infinity. A stop is listed even if it
 * blocks no agent, so that it can be lifted. `limit` is the key of the first agent.
 */
export type BlockCause = { readonly agents: readonly NamedAgent[]; readonly untilMs: number } & (
  | { readonly kind: 'stop'; readonly state: 'stopped'; readonly stop: PageStop }
  | {
      readonly kind: 'request';
      readonly state: 'asks';
      readonly requests: readonly [Approval, ...Approval[]];
      readonly limit: ShownLimit | undefined;
    }
  | ({
      readonly kind: 'limit';
      readonly state: 'denied' | 'partly';
      readonly hasOneKey: boolean;
    } & DenyingLimit & {
        /** The other limits that block these agents. They end no later. */
        readonly others: readonly ShownLimit[];
      })
  | { readonly kind: 'fault'; readonly state: 'denied' | 'partly'; readonly denial: LimitedDecision }
);

/** An agent with its standing. */
export type AgentStanding = { readonly activity: AgentActivity; readonly standing: Standing };

/** The state from which causes are derived, besides the standings. */
export type CauseInputs = Pick<PageState, 'stops' | 'approvals' | 'policiesWithSelectors'> & {
  readonly limits: ShownLimits;
};

const MAX_SEPARATE_KEYS = 8;

/** The reasons that no limit shows, and that also apply to the agent's next call. */
const FAULTS: ReadonlySet<Reason | undefined> = new Set<Reason>([
  'PROVIDER_REFUSES',
  'LOOPING',
  'OWNER_MISSING',
  'POLICIES_MISSING',
  'STATE_NOT_SAVED',
  'APPROVAL_UNAVAILABLE',
  'PLAN_CEILING_REACHED',
]);

/**
 * Returns stops, then approval requests, then limits and faults. Of the limits that block an agent, only the one that
 * ends last is a cause, unless `isComplete`.
 */
export function findCauses(
  agents: readonly AgentStanding[],
  seen: CauseInputs,
  context: ViewerContext,
  isComplete = false,
): BlockCause[] {
  const requests = findRequests(agents, seen, context);
  const asked = new Set(requests.flatMap(({ keys }) => keys));
  const denying = agents.flatMap(({ activity, standing }) => {
    const limits = standing.limits.filter(({ limit }) => !asked.has(limit));
    const whole = limits.filter(({ covers }) => covers === undefined);
    const shown = isComplete || standing.state === 'partly' ? limits : whole.slice(0, 1);
    const others = isComplete ? [] : whole.slice(1).map(({ limit }) => limit);
    return shown.map((each) => ({ ...each, others, agent: toNamed(activity) }));
  });
  // Each key needs its own top-up, so keys share a line only if there are too many.
  const isFew = isComplete || new Set(denying.map(({ limit }) => limit)).size <= MAX_SEPARATE_KEYS;
  const limits = [
    ...groupBy(denying, (each) => groupOfLimit(each) + (isFew ? each.limit.row.id : '')).values(),
  ].map((group): BlockCause => {
    const [{ limit, covers, others }] = group;
    return {
      kind: 'limit',
      state: covers === undefined ? 'denied' : 'partly',
      limit,
      covers,
      others,
      untilMs: group.reduce((last, each) => Math.max(last, endOf(each.limit)), 0),
      hasOneKey: group.every((each) => each.limit === limit),
      agents: distinct(group.map(({ agent }) => agent)),
    };
  });
  return [
    ...findStops(agents, seen, context),
    ...requests.map(({ cause }) => cause),
    ...limits,
    ...findFaults(agents, seen, context),
  ];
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

/** Returns a key that groups the limits that one sentence can describe. Each run's budget has its own quota. */
export function groupOfLimit({
  limit,
  covers,
  others,
}: DenyingLimit & { others: readonly ShownLimit[] }): string {
  const { policy, name, quota, period, windowSeconds } = limit.row;
  const names = others.map(({ row }) => row.name);
  return JSON.stringify([policy, name, quota, windowSeconds, period && endOf(limit), covers, names]);
}

/** Returns a key that groups equal faults. */
export function groupOfFault({ reason, policy, limit }: LimitedDecision): string {
  return [reason, policy, limit].join('\n');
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

function findStops(
  agents: readonly AgentStanding[],
  seen: CauseInputs,
  context: ViewerContext,
): BlockCause[] {
  const stopped = groupBy(
    agents.flatMap(({ activity, standing }) =>
      standing.stops.map((stop) => ({ stop, agent: toNamed(activity) })),
    ),
    ({ stop }) => stop,
  );
  return activeAt(seen.stops, context.wallMs).flatMap((stop): BlockCause[] => {
    const { target, by, untilMs } = stop;
    const namespace = namespaceOfStop(stop);
    const met = stopped.get(stop)?.map(({ agent }) => agent);
    const hasSelectors = typeof by !== 'string' && seen.policiesWithSelectors?.has(policyLabel(by));
    if (met === undefined && (hasSelectors || !sees(context, namespace))) return [];
    const { agent: name = '*' } = target;
    const named = stopsAllCalls(target) && !hasWildcard(name) && namespace ? [{ name, namespace }] : [];
    return [{ kind: 'stop', state: 'stopped', stop, agents: met ?? named, untilMs }];
  });
}

/** `keys` are the budgets that the requests would top up. Every agent that one of them blocks waits for the verdict. */
function findRequests(
  agents: readonly AgentStanding[],
  { approvals, limits }: CauseInputs,
  context: ViewerContext,
) {
  const open = approvals.filter(
    ({ state, untilMs, namespace }) =>
      state === 'open' && untilMs > context.wallMs && reaches(context.shown, namespace),
  );
  const blockedBy = groupBy(
    (open.length === 0 ? [] : agents).flatMap(({ activity, standing }) =>
      standing.limits.filter(({ covers }) => covers === undefined).map(({ limit }) => ({ limit, activity })),
    ),
    ({ limit }) => limit,
  );
  return [...groupBy(open, groupOfRequest).values()].map((requests) => {
    const keys = requests.flatMap((request) => limits.blocking.filter((limit) => isAskedFor(limit, request)));
    const waiting = keys.flatMap((limit) => blockedBy.get(limit) ?? []).map(({ activity }) => activity);
    const cause: BlockCause = {
      kind: 'request',
      state: 'asks',
      requests,
      agents: distinct([...requests, ...waiting].map(toNamed)),
      untilMs: Math.min(...requests.map(({ untilMs }) => untilMs)),
      limit: keys.find(({ isVisible }) => isVisible),
    };
    return { cause, keys };
  });
}

function isAskedFor({ view }: ShownLimit, { budget, policy }: Approval): boolean {
  if (budget === undefined || view.policy !== policy) return false;
  const { limit, per, project } = partsOfRule(budget.rule);
  const values = Object.entries(valuesOf(per, budget.key));
  return (
    limit === view.limit &&
    project === view.project &&
    values.every(([part, value]) => view.key[part] === value)
  );
}

/** Finds the running agents whose last call was told to wait, for a reason that the listed limits cannot show. */
function findFaults(
  agents: readonly AgentStanding[],
  seen: CauseInputs,
  { wallMs }: ViewerContext,
): BlockCause[] {
  const denied = agents.flatMap(({ activity, standing: { state } }) => {
    const [denial] = activity.decisions;
    const isCurrent = denial && denial.atMs >= activity.lastAllowedMs && denial.atMs + denial.waitMs > wallMs;
    const isFree = state === undefined || state === 'partly';
    const isFault =
      isCurrent && (FAULTS.has(denial.reason) || (state === undefined && isUnlisted(denial, seen)));
    return isFault && isFree && activity.hasEnded !== true ? [{ denial, agent: toNamed(activity) }] : [];
  });
  return [...groupBy(denied, ({ denial }) => groupOfFault(denial)).values()].map((group): BlockCause => {
    const [{ denial }] = group;
    return {
      kind: 'fault',
      state: denial.violation && UNIT_TABLE[denial.violation.unit].targetsTools ? 'partly' : 'denied',
      denial,
      untilMs: group.reduce((last, each) => Math.max(last, each.denial.atMs + each.denial.waitMs), 0),
      agents: group.map(({ agent }) => agent),
    };
  });
}

/** Whether the key that denied a call is missing from the list: it is local to a pod, shared with others, or omitted. */
function isUnlisted({ reason, violation, detail }: LimitedDecision, seen: CauseInputs): boolean {
  if (reason === undefined || violation === undefined || !REASON_RULES[reason].byNumbers) return false;
  const { period, per } = violation;
  const isLocal = period === undefined && (per.includes('pod') || per.includes('session'));
  const isCluster = seen.policiesWithSelectors !== undefined;
  return (
    (isLocal && isCluster) ||
    detail === OVERFLOW_DETAIL ||
    (isBroad(per) ? seen.limits.broadBlocking : seen.limits.blocking.length) >= MAX_KEYS
  );
}

function toNamed({ agent: name, namespace }: Pick<AgentActivity, 'agent' | 'namespace'>): NamedAgent {
  return { name, namespace };
}

function distinct(agents: readonly NamedAgent[]): NamedAgent[] {
  return [...new Map(agents.map((each) => [toNameKey(each.namespace, each.name), each])).values()];
}

function groupBy<T, Key>(all: readonly T[], keyOf: (each: T) => Key): Map<Key, [T, ...T[]]> {
  // The cast is safe because `groupBy` never creates an empty group.
  return Map.groupBy(all, keyOf) as Map<Key, [T, ...T[]]>;
}
