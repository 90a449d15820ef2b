// Which limits block agents now, and when the other budgets will be used up.

import { MINUTE_MS } from '../common/time-units.ts';
import type { AgentActivity } from './agent-activity.ts';
import type { BlockCause } from './causes.ts';
import type { ShownLimit } from './shown-limits.ts';
import { toIso, toNameKey } from './viewer-context.ts';

/** Sets `isBlocking` and `usedUpAt` in the row of each limit. `agents` are the visible ones. */
export function addOutlook(
  limits: readonly ShownLimit[],
  { causes, agents }: { readonly causes: readonly BlockCause[]; readonly agents: readonly AgentActivity[] },
  wallMs: number,
): void {
  const blocking = new Set(causes.flatMap((cause) => (cause.state === 'stopped' ? [] : cause.limits)));
  const canSpend = findSpenders(agents, causes);
  for (const limit of limits) {
    const isHalted = canSpend.get(toNameKey(limit.namespace ?? '', limit.row.key.agent ?? '')) === false;
    if (blocking.has(limit)) limit.row = { ...limit.row, isBlocking: true };
    else if (!isHalted) limit.row = { ...limit.row, usedUpAt: toUsedUpAt(limit, wallMs) };
  }
}

function toUsedUpAt({ row: { used, quota }, view, endMs = 0 }: ShownLimit, wallMs: number): string | null {
  const { stepsPerMinute = 0 } = view;
  if (stepsPerMinute <= 0 || used >= quota) return null;
  const atMs = wallMs + ((quota - used) / stepsPerMinute) * MINUTE_MS;
  return atMs < endMs ? toIso(Math.ceil(atMs / MINUTE_MS) * MINUTE_MS) : null;
}

/**
 * Determines which agents can keep spending at their current rate, keyed by `toNameKey`. In a key, '' means any
 * namespace or any agent. A stop, a budget or a plan ceiling halts an agent. A rate limit only slows it down, and its
 * spending rate already reflects that.
 */
function findSpenders(agents: readonly AgentActivity[], causes: readonly BlockCause[]): Map<string, boolean> {
  const halted = new Set(
    causes
      .filter(isHalting)
      .flatMap((cause) => cause.agents.map((each) => toNameKey(each.namespace, each.name))),
  );
  const canSpend = new Map<string, boolean>();
  for (const { namespace, agent } of agents) {
    const isFree = !halted.has(toNameKey(namespace, agent));
    for (const key of [namespace, ''].flatMap((each) => [toNameKey(each, agent), toNameKey(each, '')]))
      canSpend.set(key, isFree || canSpend.get(key) === true);
  }
  return canSpend;
}

function isHalting(cause: BlockCause): boolean {
  if (cause.state === 'asks') return cause.requests[0].budget !== undefined;
  if (cause.state === 'stopped') return true;
  return cause.denial.reason === 'BUDGET_EXHAUSTED' || cause.denial.reason === 'PLAN_CEILING_REACHED';
}
