// An agent's standing: the stops and limits that its next call would meet. Every screen that says who is blocked reads
// it from here.

import { UNIT_TABLE } from '../call/unit.ts';
import { policyLabel } from '../denial/denial.ts';
import type { StopTarget } from '../policy/stop-rule.ts';
import { matchesGlob } from '../policy/value/glob.ts';
import { coversKeys } from '../stops/key-globs.ts';
import { coversAgent } from '../stops/stop.ts';
import type { AgentActivity } from './agent-activity.ts';
import { describeAmount } from './amount-words.ts';
import { type CallerLimits, type NamedCaller, TARGET_KEY_PARTS } from './caller-limits.ts';
import { describeOwner } from './key-words.ts';
import type { PageStop } from './page-source.ts';
import type { ShownLimit } from './shown-limits.ts';

/** A limit that denies calls of an agent. `covers` describes those calls, and is undefined if the agent is blocked. */
export type DenyingLimit = { readonly limit: ShownLimit; readonly covers: string | undefined };

export type Standing = {
  /** `partly` means that some calls are denied, while others pass. Undefined if nothing denies any. */
  readonly state: 'stopped' | 'denied' | 'partly' | undefined;
  /** The stops that deny all calls of one of the agent's callers. */
  readonly stops: readonly PageStop[];
  /** Those that block the agent come first, and of them the one that ends last. Each row has its end and top-up. */
  readonly limits: readonly DenyingLimit[];
};

/** The active stops, and the limits that have a shortage. */
export type ActiveBlocks = {
  readonly stops: readonly PageStop[];
  readonly limits: CallerLimits;
  readonly policiesWithSelectors?: ReadonlySet<string> | undefined;
};

/** Returns the agent's standing. It is blocked only if each of its callers is. */
export function findStanding(activity: AgentActivity, rules: ActiveBlocks): Standing {
  const callers = callersOf(activity).map((caller) => ({
    stops: rules.stops.filter((stop) => isStopped(caller, stop, activity, rules)),
    limits: rules.limits.of(caller).flatMap((limit) => toDenyingLimit(limit, activity) ?? []),
  }));
  const isBlocked = callers.every(
    ({ stops, limits }) => stops.length > 0 || limits.some(({ covers }) => covers === undefined),
  );
  const stops = [...new Set(callers.flatMap((each) => each.stops))];
  const limits = [
    ...new Map(callers.flatMap((each) => each.limits).map((each) => [each.limit, each])).values(),
  ]
    .map(({ limit, covers }) => ({
      limit,
      covers: isBlocked || callers.length === 1 ? covers : withOwner(covers ?? 'calls', limit),
    }))
    .sort(compareLimits);
  if (!isBlocked) return { state: stops.length + limits.length > 0 ? 'partly' : undefined, stops, limits };
  return { state: callers.every((each) => each.stops.length > 0) ? 'stopped' : 'denied', stops, limits };
}

/** The agent's callers. An agent without any known caller has one of which nothing is known. */
export function callersOf({ namespace, agent, callers = [] }: AgentActivity): NamedCaller[] {
  return (callers.length > 0 ? callers : [{}]).map((caller) => ({ ...caller, namespace, agent }));
}

/** The wall-clock time at which a limit stops denying calls; Infinity if time alone does not help. */
export function endOf({ view }: ShownLimit): number {
  return view.shortage?.untilMs ?? Number.POSITIVE_INFINITY;
}

/** Whether a target stops every call of the agents that it names. */
export function stopsAllCalls({ user, session, tool, key, runaway }: StopTarget): boolean {
  return (user ?? session ?? tool ?? key ?? runaway) === undefined;
}

function isStopped(
  caller: NamedCaller,
  stop: PageStop,
  { decisions: [last] }: AgentActivity,
  rules: ActiveBlocks,
) {
  const { target } = stop;
  const matches = (glob: string | undefined, value: string | undefined): boolean =>
    glob === undefined || (value !== undefined && matchesGlob(glob, value));
  return (
    target.tool === undefined &&
    coversAgent(target, { ...caller, alias: caller.agentAlias }) &&
    isInScope(caller, stop, rules) &&
    matches(target.user, caller.user) &&
    matches(target.session, caller.session) &&
    coversKeys(target, caller.keys) &&
    // A runaway's id is a hash of its conversation, so only a denial tells whose it is.
    (target.runaway === undefined ||
      (last?.reason === 'STOPPED' && last.session === caller.session && last.detail.includes(stop.reason)))
  );
}

function isInScope(
  caller: NamedCaller,
  { by, scopes }: PageStop,
  { policiesWithSelectors }: ActiveBlocks,
): boolean {
  const own = scopes ?? (typeof by === 'string' ? undefined : [policyLabel(by)]);
  if (own === undefined) return true;
  return own.some((scope) => caller.scopes?.includes(scope) ?? policiesWithSelectors?.has(scope) !== true);
}

/** Returns undefined for a limit of 0 on some models or tools: that is the policy's intent, and not a shortage. */
function toDenyingLimit(
  limit: ShownLimit,
  { lastAllowedMs, decisions }: AgentActivity,
): DenyingLimit | undefined {
  const { row, view } = limit;
  const covers = describeCalls(limit);
  if (row.quota === 0 && covers !== undefined) return undefined;
  const { available = 0 } = view.shortage ?? {};
  // What the limit lacks was measured for the last call that it denied, which may have been another agent's.
  const hasSmallerCalls = available > 0 && lastAllowedMs > (decisions[0]?.atMs ?? 0);
  if (!hasSmallerCalls) return { limit, covers };
  const amount = limit.isVisible ? describeAmount(row.unit, available) : 'is left';
  return { limit, covers: `${covers ?? 'calls'} that need more than ${amount}` };
}

/** Describes the calls that a key counts, such as `calls to the model o3`. Undefined if every model call is counted. */
function describeCalls({ row: { unit, key }, view: { match } }: ShownLimit): string | undefined {
  const globs = { tool: match.tools, model: match.models, upstream: match.upstreams };
  const targets = Object.entries(globs).flatMap(([part, listed = []]) => {
    const names = key[part] === undefined ? listed : [key[part]];
    return names.length === 0 || (part !== 'tool' && names.includes('*'))
      ? []
      : ` ${part === 'upstream' ? 'at' : 'to'} the ${part} ${names.join(' or ')}`;
  });
  const kind = describeKind(unit, match.kinds);
  const condition = match.when === undefined ? '' : ` for which ${match.when}`;
  const text = `${targets.length > 0 ? 'calls' : kind}${targets.join('')}${condition}`;
  return text === 'calls' ? undefined : text;
}

function describeKind(unit: ShownLimit['row']['unit'], kinds: readonly string[] = ['LLM']): string {
  const { targetsTools, measure } = UNIT_TABLE[unit];
  if (unit === 'Sessions') return 'calls of new sessions';
  if (targetsTools || measure === 'argument') return 'tool calls';
  return kinds.includes('LLM') ? 'calls' : `calls of the kind ${kinds.join(' or ')}`;
}

function withOwner(calls: string, { row }: ShownLimit): string {
  const own = Object.entries(row.key).filter(
    ([part]) => ![...TARGET_KEY_PARTS, 'agent', 'tenant'].includes(part),
  );
  const owner = describeOwner({ ...row, key: Object.fromEntries(own) });
  return owner === '' ? `${calls} of the runs that load its policy` : `${calls} of ${owner}`;
}

function compareLimits(a: DenyingLimit, b: DenyingLimit): number {
  const [endA, endB] = [endOf(a.limit), endOf(b.limit)];
  const byEnd = endA === endB ? 0 : Math.sign(endB - endA);
  return Number(a.covers !== undefined) - Number(b.covers !== undefined) || byEnd;
}
