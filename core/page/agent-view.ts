// The view of one agent: its state, its usage today, and the actions about it.

import { UNKNOWN } from '../call/call.ts';
import { toCachedShare } from '../history/cache-usage.ts';
import { sumAmounts } from '../history/hour-sum.ts';
import type { HistoryRow } from '../history/usage-history.ts';
import { hasWildcard } from '../policy/value/glob.ts';
import { toActionRows } from './activity.ts';
import { toBlocked } from './blocked.ts';
import { toDecisionRow } from './denied-calls.ts';
import type { AgentReply, AgentState, PartRow } from './page-api.ts';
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

const ELSEWHERE =
  'This process does not govern the agent. Run flyball page to see all agents of this machine.';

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
  const [blocked = null, ...alsoBlocked] = scene
    .causesOf(namespace, name)
    .map((cause) => toBlocked(cause, context));
  const decisions = scene.agents.get(toNameKey(namespace, name))?.decisions ?? [];
  const total = sumAmounts(parts.model);
  return {
    ...row,
    blocked,
    alsoBlocked,
    sentence: blocked?.sentence ?? (row.state === null ? ELSEWHERE : SENTENCES[row.state]) ?? '',
    mayStop: reaches(context.acts, namespace) && !hasWildcard(name),
    limits: scene.limitsOf(namespace, name).slice(0, MAX_LINES),
    cache: { share: toCachedShare(total), lost: total.cacheLostMicros },
    models: toParts(parts, 'model'),
    tools: toParts(parts, 'tool'),
    sessions: toParts(parts, 'session'),
    decisions: decisions.slice(0, MAX_LINES).map(toDecisionRow),
    acts: toActionRows(history, context, {
      offset: 0,
      count: MAX_LINES,
      agent: tally,
      runs: scene.limits.runs,
    }).rows,
  };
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
