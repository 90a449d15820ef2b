// What an operator sees of a sidecar as it runs: `GET /v1/top`. Every key of every limit and every agent, so it stands
// in no agent's path; the most used keys first, because only some of very many fit on a screen.

import type { MostUsed } from '../../core/view/limit-view.ts';
import type { OpenCount } from '../call/open-calls.ts';
import { sumUsage, type UsageRow, type UsageSum } from '../records/usage-totals.ts';

/** What one agent has done since the sidecar started, and what it does now. */
export type AgentView = UsageSum & {
  readonly agent: string;
  /** In progress: being read, held, or sent and not answered to their end. */
  readonly openCalls: number;
  readonly heldNow: number;
};

export type TopView = MostUsed & {
  /** Version of the sidecar. */
  readonly flyball: string;
  readonly namespace: string;
  readonly revision: number;
  /** Monotonic milliseconds of the sidecar, to measure rates between two views. */
  readonly atMs: number;
  readonly agents: readonly AgentView[];
  /** It answers `GET /v1/history`. Others count that as a call of an agent, and deny it. */
  readonly hasHistory?: boolean;
};

/** Every agent that has called, by name. */
export function toAgentViews(
  rows: readonly UsageRow[],
  open: ReadonlyMap<string, OpenCount>,
): readonly AgentView[] {
  const rowsOf = new Map<string, UsageRow[]>();
  for (const agent of open.keys()) rowsOf.set(agent, []);
  for (const row of rows) {
    const known = rowsOf.get(row.agent);
    if (known === undefined) rowsOf.set(row.agent, [row]);
    else known.push(row);
  }
  return [...rowsOf.keys()].sort().map((agent) => {
    const count = open.get(agent);
    const sum = sumUsage(rowsOf.get(agent) ?? []);
    return { ...sum, agent, openCalls: count?.open ?? 0, heldNow: count?.held ?? 0 };
  });
}
