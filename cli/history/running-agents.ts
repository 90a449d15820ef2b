// Combines what several processes and the saved denials say about each agent.

import type { AgentActivity } from '../../core/page/agent-activity.ts';
import { toNameKey } from '../../core/page/viewer-context.ts';
import type { LiveView, ScopedView } from '../machine/live-view.ts';

/** Lists each agent of these processes once. `views` are those of `reconcileViews`. */
export function findRunningAgents(live: readonly LiveView[], views: readonly ScopedView[]): AgentActivity[] {
  return mergeAgents(
    live.flatMap(({ sidecar }, at) => {
      const { namespace = '', agents = [], activity = [] } = views[at] ?? {};
      // A call must pass its own process and the outer ones, so only the innermost knows all that governs it.
      const path = live.filter(
        (each) => each.sidecar === sidecar || sidecar.outerPids.includes(each.sidecar.pid),
      );
      const scopes = path.map((each) => each.sidecar.origin.origin);
      const inner = live.filter((each) => each.sidecar.outerPids.includes(sidecar.pid));
      const ofInner = byAgent(inner.flatMap(({ view }) => view.agents));
      const [totals, latest] = [byAgent(agents), byAgent(activity)];
      return [...new Set([...totals.keys(), ...latest.keys()])].map((agent) => {
        const { openCalls = 0, heldNow: heldCalls = 0, tokensLastMinute } = totals.get(agent) ?? {};
        const {
          lastAllowedMs = tokensLastMinute ? Date.now() : 0,
          decisions = [],
          callers = [{}],
        } = latest.get(agent) ?? {};
        const own = ofInner.has(agent) ? [] : callers.map((caller) => ({ ...caller, scopes }));
        return { namespace, agent, lastAllowedMs, openCalls, heldCalls, callers: own, decisions };
      });
    }),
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
    callers: [sum, other].flatMap(({ callers = [] }) => callers),
    decisions: [...byId.values()].sort((a, b) => b.atMs - a.atMs),
  };
}

function byAgent<Row extends { readonly agent: string }>(rows: readonly Row[]): Map<string, Row> {
  return new Map(rows.map((row) => [row.agent, row]));
}
