// When the budgets will be used up.

import { MINUTE_MS } from '../common/time-units.ts';
import type { AgentActivity } from './agent-activity.ts';
import type { BlockCause } from './causes.ts';
import type { ShownLimit } from './shown-limits.ts';
import { toIso, toNameKey } from './viewer-context.ts';

type Agents = {
  readonly blocked: ReadonlyMap<string, BlockCause>;
  readonly agents: readonly AgentActivity[];
};

/** Sets `usedUpAt` in the row of each limit. `agents` are the visible ones, and `blocked` is that of `Scene`. */
export function addOutlook(limits: readonly ShownLimit[], agents: Agents, wallMs: number): void {
  const canSpend = findSpenders(agents);
  for (const limit of limits) {
    const isHalted = canSpend.get(toNameKey(limit.namespace ?? '', limit.row.key.agent ?? '')) === false;
    if (!isHalted && !limit.row.isBlocking) limit.row = { ...limit.row, usedUpAt: toUsedUpAt(limit, wallMs) };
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
function findSpenders({ agents, blocked }: Agents): Map<string, boolean> {
  const canSpend = new Map<string, boolean>();
  for (const { namespace, agent } of agents) {
    const isFree = !isHalting(blocked.get(toNameKey(namespace, agent)));
    for (const key of [namespace, ''].flatMap((each) => [toNameKey(each, agent), toNameKey(each, '')]))
      canSpend.set(key, isFree || canSpend.get(key) === true);
  }
  return canSpend;
}

function isHalting(cause: BlockCause | undefined): boolean {
  if (cause?.kind === 'request') return cause.requests[0].budget !== undefined;
  if (cause?.kind === 'fault') return cause.denial.reason === 'PLAN_CEILING_REACHED';
  if (cause?.kind !== 'limit') return cause !== undefined;
  return cause.state === 'denied' && cause.limit.row.period !== null && !cause.limit.view.shortage?.isPaced;
}
