// Combines what several processes and the saved denials say about each agent.

import type { AgentActivity } from '../../core/page/agent-activity.ts';
import { toNameKey } from '../../core/page/viewer-context.ts';
import type { TopView } from '../../sidecar/observe/views/top-view.ts';

/** Lists each agent of these processes once. The agents of version 0.6 and earlier have no decisions. */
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

/** Merges the entries of each agent. Of two decisions with the same id, it keeps the first. */
export function mergeAgents(all: readonly AgentActivity[]): AgentActivity[] {
  return [...Map.groupBy(all, ({ namespace, agent }) => toNameKey(namespace, agent)).values()].map((own) =>
    own.reduce((sum, each) => ({
      ...sum,
      lastAllowedMs: Math.max(sum.lastAllowedMs, each.lastAllowedMs),
      openCalls: sum.openCalls + each.openCalls,
      heldCalls: sum.heldCalls + each.heldCalls,
      decisions: [
        ...sum.decisions,
        ...each.decisions.filter(({ id }) => !sum.decisions.some((known) => known.id === id)),
      ].sort((a, b) => b.atMs - a.atMs),
    })),
  );
}
