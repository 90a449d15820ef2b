// The operator's view of a running sidecar: `GET /v1/top`. It covers every limit and agent, so it is not served under
// an agent's path. The keys with the highest usage come first, because only a few fit on a screen.

import type { AgentActivity } from '../../../core/page/agent-activity.ts';
import type { ToolRuleRow } from '../../../core/page/page-api.ts';
import type { Stop } from '../../../core/policy/stop-rule.ts';
import type { PlanRow } from '../../../core/subscriptions/plan-rows.ts';
import type { MostUsed } from '../../../core/view/limit-view.ts';
import type { OpenCount } from '../../call/open-calls.ts';
import type { MinuteUsage } from '../records/last-minute.ts';
import { sumUsage, type UsageRow, type UsageSum } from '../records/usage-totals.ts';

/** One agent's totals since the sidecar started, and its current activity. */
export type AgentView = UsageSum &
  Partial<MinuteUsage> & {
    readonly agent: string;
    /** Calls in progress: being read, held, or waiting for the end of their response. */
    readonly openCalls: number;
    readonly heldNow: number;
  };

export type TopView = MostUsed & {
  /** Version of the sidecar. */
  readonly flyball: string;
  readonly namespace: string;
  readonly revision: number;
  /** The sidecar's monotonic time in milliseconds, for computing rates between two views. */
  readonly atMs: number;
  readonly agents: readonly AgentView[];
  /** The unexpired windows of subscription plans; absent if there are none. */
  readonly plans?: readonly PlanRow[];
  /** True if the sidecar serves `GET /v1/history`. Other sidecars count that request as an agent's call and deny it. */
  readonly hasHistory?: boolean;
  /** These are for the commands that combine several processes, and are set only with `hasHistory`. */
  readonly activity?: readonly AgentActivity[];
  /** In JSON, a stop without an end has an `untilMs` of null. */
  readonly policyStops?: readonly (Omit<Stop, 'untilMs'> & { readonly untilMs: number | null })[];
  readonly toolRules?: readonly ToolRuleRow[];
};

/** Returns a view of every agent that has made a call, sorted by name. */
export function toAgentViews(
  rows: readonly UsageRow[],
  open: ReadonlyMap<string, OpenCount>,
): readonly AgentView[] {
  const rowsOf = Map.groupBy(rows, ({ agent }) => agent);
  return [...new Set([...open.keys(), ...rowsOf.keys()])].sort().map((agent) => {
    const count = open.get(agent);
    const sum = sumUsage(rowsOf.get(agent) ?? []);
    return { ...sum, agent, openCalls: count?.open ?? 0, heldNow: count?.held ?? 0 };
  });
}
