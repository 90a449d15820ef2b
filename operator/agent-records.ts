// Lists the agents in a cluster: those with pods, and those without pods that made calls recently, such as a Job
// between runs.

import type { AgentNames } from '../core/call/agent-names.ts';
import { DAY_MS, HOUR_MS } from '../core/common/time-units.ts';
import { toTimestamp } from '../core/common/timestamp.ts';
import { policyLabel } from '../core/denial/denial.ts';
import { OTHERS } from '../core/history/hour-sum.ts';
import type { HistoryReader } from '../core/history/usage-history.ts';
import type { AgentActivity } from '../core/page/agent-activity.ts';
import { type Selectable, selects } from '../core/policy/plan.ts';
import type { Policy } from '../core/policy/policy.ts';
import { type AgentRecord, RECORD_DAYS } from '../lib/admin/agent-record.ts';
import type { Clock } from '../lib/runtime/clock.ts';

/** An agent pod with its current pod and namespace labels. `owner` is TYPE/NAME. */
export type RecordedPod = Selectable &
  AgentNames & {
    readonly namespace: string;
    readonly name: string;
    readonly uid: string;
    /** See `AgentPod.claim`. */
    readonly claim?: { readonly names: AgentNames } | undefined;
    readonly owner: string;
    readonly isInjected: boolean;
    /** See `AgentPod.isGateway`. */
    readonly isGateway?: true;
    /** True if the pod is running, and any sidecar in it has had time to connect. */
    readonly isActive: boolean;
    readonly hasEnded: boolean;
  };

export type AgentSources = {
  readonly pods: readonly RecordedPod[];
  readonly policies: readonly Policy[];
  /** Activity reported by connected sidecars. */
  readonly activity: readonly AgentActivity[];
  readonly history: Pick<HistoryReader, 'query'>;
  readonly clock: Pick<Clock, 'wallMs'>;
};

type Named = Pick<AgentRecord, 'namespace' | 'agent'>;
type LastCall = Named & { readonly atMs: number; readonly isExact: boolean };

const keyOf = ({ namespace, agent }: Named): string => `${namespace} ${agent}`;

/**
 * Lists the agents in the namespace `only`, or in all namespaces, sorted by namespace and name.
 *
 * @throws If the history query fails.
 */
export async function listAgents(sources: AgentSources, only: string | undefined): Promise<AgentRecord[]> {
  const isShown = ({ namespace }: Named): boolean => only === undefined || namespace === only;
  const calls = await readLastCalls(sources, only);
  const pods = Map.groupBy(sources.pods, keyOf);
  const agents = new Map(
    [...calls.values(), ...sources.pods].filter(isShown).map((each) => [keyOf(each), each]),
  );
  const policies = Map.groupBy(sources.policies, ({ namespace }) => namespace);
  return [...agents]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, { namespace, agent }]) => {
      const near = [...(policies.get(namespace) ?? []), ...(policies.get(undefined) ?? [])];
      const call = calls.get(key);
      const lastCall = call === undefined ? null : toTimestamp(call.atMs);
      return {
        namespace,
        agent,
        ...describePods(pods.get(key) ?? [], near),
        lastCall,
        isLastCallExact: call?.isExact ?? false,
      };
    });
}

function describePods(pods: readonly RecordedPod[], policies: readonly Policy[]) {
  const selecting = pods.map((pod) => policies.filter((policy) => selects(policy, pod, 'cluster')));
  const live = pods.filter(({ hasEnded }) => !hasEnded);
  const sorted = (texts: readonly string[]): string[] => [...new Set(texts)].sort();
  const namesOf = (some: readonly RecordedPod[]): string[] => sorted(some.map(({ name }) => name));
  return {
    owners: sorted(pods.map(({ owner }) => owner)),
    pods: namesOf(live),
    podsWithoutSidecar: namesOf(live.filter(({ isInjected }) => !isInjected)),
    podsWithoutPolicy: namesOf(pods.filter((_, at) => selecting[at]?.length === 0)),
    policies: sorted(selecting.flat().map(policyLabel)),
  };
}

/** Returns the time of each agent's last call. Some stored usage has only its hour. */
async function readLastCalls(
  { history, activity, clock }: AgentSources,
  only: string | undefined,
): Promise<ReadonlyMap<string, LastCall>> {
  const last = new Map<string, LastCall>();
  const note = (call: LastCall): void => {
    if (call.atMs > 0 && call.atMs >= (last.get(keyOf(call))?.atMs ?? 0)) last.set(keyOf(call), call);
  };
  const where = only === undefined ? undefined : { namespace: [only] };
  const endMs = (Math.floor(clock.wallMs() / HOUR_MS) + 1) * HOUR_MS;
  // Query one day at a time to stay under the row limit.
  for (let toMs = endMs; toMs > endMs - RECORD_DAYS * DAY_MS; toMs -= DAY_MS) {
    const rows = await history.query({
      fromMs: toMs - DAY_MS,
      toMs,
      by: ['namespace', 'agent', 'hourMs'],
      where,
    });
    for (const { namespace = OTHERS, agent = OTHERS, hourMs = 0, lastMs, calls, denied } of rows)
      if (calls + denied > 0 && namespace !== OTHERS && agent !== OTHERS)
        note({ namespace, agent, atMs: lastMs || hourMs, isExact: lastMs > 0 });
  }
  for (const { namespace, agent, lastAllowedMs, decisions } of activity)
    note({ namespace, agent, atMs: Math.max(lastAllowedMs, decisions[0]?.atMs ?? 0), isExact: true });
  return last;
}
