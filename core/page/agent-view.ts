// The view of one agent: its state, its usage today, and the actions about it.

import { UNKNOWN } from '../call/call.ts';
import { toCachedShare } from '../history/cache-usage.ts';
import { sumAmounts } from '../history/hour-sum.ts';
import type { HistoryRow } from '../history/usage-history.ts';
import { hasWildcard, matchesAny } from '../policy/value/glob.ts';
import { toActionRows } from './activity.ts';
import { toBlocked } from './blocked.ts';
import { type BlockCause, findCauses, type NamedAgent } from './causes.ts';
import { toDecisionRow } from './denied-calls.ts';
import type { AgentReply, AgentState, LimitRow, PartRow } from './page-api.ts';
import type { ActionHistory } from './page-source.ts';
import type { Scene } from './scene.ts';
import { toSessionSummary } from './session-summary.ts';
import { type Tally, toSpendRow } from './spend-table.ts';
import { reaches, toNameKey } from './viewer-context.ts';

const MAX_LINES = 50;
const MAX_PARTS = 20;

const SENTENCES: Readonly<Partial<Record<AgentState, string>>> = {
  running: 'The agent is running and is not blocked.',
  held: 'A call from this agent is held by a limit, and will continue automatically when capacity is available.',
  idle: 'The agent is not blocked, but has had no allowed calls here in the last 5 minutes.',
};

/** The agent's usage today, by model, tool and session. */
export type AgentParts = Readonly<Record<'model' | 'tool' | 'session', readonly HistoryRow[]>>;

export function toAgentView(
  tally: Tally,
  parts: AgentParts,
  history: ActionHistory,
  scene: Scene,
): AgentReply {
  const { namespace, name } = tally;
  const { context } = scene;
  const row = toSpendRow(tally, 'agent', scene);
  const cause = findOwnCause(tally, scene);
  const blocked = cause === undefined ? null : toBlocked(cause, context);
  const decisions = scene.agents.get(toNameKey(namespace, name))?.decisions ?? [];
  const total = sumAmounts(parts.model);
  return {
    ...row,
    blocked,
    sentence: blocked?.sentence ?? (row.state && SENTENCES[row.state]) ?? '',
    mayStop: reaches(context.acts, namespace) && !hasWildcard(name),
    limits: [...new Set([...scene.limitsOf(namespace, name), ...findSharedLimits(tally, scene)])].slice(
      0,
      MAX_LINES,
    ),
    cache: { share: toCachedShare(total), lost: total.cacheLostMicros },
    models: toParts(parts, 'model'),
    tools: toParts(parts, 'tool'),
    sessions: toParts(parts, 'session'),
    decisions: decisions.slice(0, MAX_LINES).map(toDecisionRow),
    acts: toActionRows(history, context, { offset: 0, count: MAX_LINES, agent: tally }).rows,
  };
}

/**
 * Finds the cause that blocks this agent. If the cause blocks several agents, it is narrowed to this agent's approval
 * request and key. A stop is not narrowed, because the Resume button lifts it for all agents.
 */
function findOwnCause({ namespace, name }: NamedAgent, { blocked, agents, state, limits, context }: Scene) {
  const place = toNameKey(namespace, name);
  const cause: BlockCause | undefined = blocked.get(place);
  if (cause === undefined || cause.state === 'stopped') return cause;
  const activity = agents.get(place);
  const approvals = state.approvals.filter((each) => each.namespace === namespace && each.agent === name);
  const own = findCauses(
    { ...state, stops: [], approvals, limits, agents: activity ? [activity] : [] },
    context,
  );
  return own.find((each) => each.state === cause.state) ?? cause;
}

/**
 * Finds the limits that this agent shares with other agents, most used first. Unused limits are included if they will
 * count the agent's calls. Only the agent's sidecars know whether a policy with selectors applies to it.
 */
function findSharedLimits({ namespace, name }: NamedAgent, { limits, state, agents }: Scene): LimitRow[] {
  const { pod, policiesWithSelectors, savedNote } = state;
  // Saved budgets do not record which calls they count.
  if (savedNote !== undefined) return [];
  // On a single machine, the history also includes agents of other processes, which have their own policies.
  if (pod !== undefined && !agents.has(toNameKey(namespace, name))) return [];
  const own: Readonly<Record<string, string | undefined>> = { tenant: namespace, pod };
  return limits.all
    .filter((each) => (each.namespace ?? namespace) === namespace && matchesAny(each.view.match.agents, name))
    .map(({ row }) => row)
    .filter(({ policy }) => policiesWithSelectors?.has(policy) !== true)
    .filter(({ key }) => Object.entries(key).every(([part, value]) => own[part] === value));
}

function toParts(parts: AgentParts, by: keyof AgentParts): PartRow[] {
  return [...Map.groupBy(parts[by], (row) => row[by] ?? UNKNOWN)]
    .map(([name, rows]) => ({ name, row: sumAmounts(rows), session: toSessionSummary(rows) }))
    .map(({ name, row, session }) => ({
      name,
      session,
      today: row.spendMicros,
      calls: row.calls + (by === 'tool' ? row.askedTools : 0),
      denied: row.denied,
      guessed: row.guessedMicros || undefined,
      unpriced: row.unpricedCalls || undefined,
      cached: toCachedShare(row),
    }))
    .filter(({ name }) => name !== UNKNOWN)
    .sort((a, b) => b.today - a.today || b.calls - a.calls || (a.name < b.name ? -1 : 1))
    .slice(0, MAX_PARTS);
}
