// Combines what several processes and the saved denials say about each agent.

import type { AgentActivity } from '../../core/page/agent-activity.ts';
import { toNameKey } from '../../core/page/viewer-context.ts';
import type { TopView } from '../../sidecar/observe/views/top-view.ts';

/** Lists each agent of these processes once. */
export function findRunningAgents(views: readonly TopView[]): AgentActivity[] {
  return mergeAgents(
    views.flatMap(({ namespace, agents, activity }) =>
      agents.map(({ agent, openCalls, heldNow: heldCalls, tokensLastMinute }) => {
        const { lastAllowedMs = tokensLastMinute ? Date.now() : 0, decisions = [] } =
          activity?.find((each) => each.agent === agent) ?? {};
        return { namespace, agent, lastAllowedMs, openCalls, heldCalls, decisions };
      }),
    ),
  );
}

/** Merges the entries of each agent, and lists each decision once. */
export function mergeAgents(all: readonly AgentActivity[]): AgentActivity[] {
  const groups = Map.groupBy(all, ({ namespace, agent }) => toNameKey(namespace, agent));
  return [...groups.values()].map((own) => own.reduce(add));
}

function add(sum: AgentActivity, other: AgentActivity): AgentActivity {
  const byId = new Map([...other.decisions, ...sum.decisions].map((decision) => [decision.id, decision]));
  return {
    ...sum,
    lastAllowedMs: Math.max(sum.lastAllowedMs, other.lastAllowedMs),
    openCalls: sum.openCalls + other.openCalls,
    heldCalls: sum.heldCalls + other.heldCalls,
    decisions: [...byId.values()].sort((a, b) => b.atMs - a.atMs),
  };
}
