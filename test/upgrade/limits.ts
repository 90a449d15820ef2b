// The limits enforced during an upgrade, each for the tool of the same name, and their checks against the provider's
// meter.

import { shardOf } from '../../core/lease/protocol/shard.ts';
import { type Allowed, excessOf, toArrived } from '../../examples/provider/excess.ts';
import type { Arrival, Meter } from '../../examples/provider/meter.ts';

/** A budget is a bucket that never refills. */
export type ToolLimit = Allowed & { readonly tool: string };

export const RATES: readonly ToolLimit[] = [
  { tool: 'usual', perSecond: 10, burst: 50 },
  { tool: 'hot', perSecond: 50, burst: 50 },
];

/** Large enough for all steps of the upgrade. */
export const BUDGET: ToolLimit = { tool: 'budget', perSecond: 0, burst: 2_000 };

/** A concurrency limit with room for leased slots. Its calls have a provider of their own, whose meter counts open calls. */
export const SLOTS = { tool: 'slow', max: 8, callMs: 300 };

/** The shard of all these limits. */
export const SHARD = shardOf({ namespace: 'default', policy: 'shared' });

/** Uses `Closed`, so that no call may exceed a limit. */
export const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shared}
spec:
  failureMode: Closed
  limits:
${[...RATES, BUDGET].map(toYaml).join('')}  - {name: ${SLOTS.tool}, match: {tools: [${SLOTS.tool}]}, unit: Concurrency, max: ${SLOTS.max}, onLimit: {action: Deny}}
`;

/** A policy that matches no call. Adding it makes a revision and an entry in the audit record. */
export function unrelatedPolicy(name: string): string {
  return `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ${name}}
spec: {restrictedTools: [${name}]}
`;
}

function toYaml({ tool, perSecond, burst }: ToolLimit): string {
  const bound =
    perSecond === 0
      ? `budget: {limit: ${burst}, period: Total}`
      : `rates: [{limit: ${perSecond}, window: 1s, burst: ${burst}}]`;
  return `  - {name: ${tool}, match: {tools: [${tool}]}, unit: Requests, ${bound}, onLimit: {action: Deny}}\n`;
}

/** Calls that arrived, and how many were over the limit in the worst span of time. */
export type Verdict = { readonly calls: number; readonly over: number };

/**
 * The meter retains only its newest calls, so the judge collects them on each invocation. It throws if it has missed
 * any.
 */
export function createJudge(meter: Meter): (limit: ToolLimit) => Verdict {
  const byNumber = new Map<number, Arrival>();
  return (limit) => {
    const { arrivals, total } = meter.report();
    for (const arrival of arrivals) byNumber.set(arrival.number, arrival);
    if (byNumber.size < total.calls) throw new Error('the meter has dropped calls before they were judged');
    const arrived = [...byNumber.values()]
      .filter(({ path }) => path === `/tools/${limit.tool}`)
      .map(toArrived);
    return { calls: arrived.length, over: excessOf(arrived, limit) };
  };
}
