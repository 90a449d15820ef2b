// One agent of a cluster, as `kubectl flyball agents` lists it. This is also the JSON of its route and of `--json`.

import { listOf, mapOf } from '../../core/common/plain-value.ts';

export type AgentRecord = {
  readonly namespace: string;
  readonly agent: string;
  /** The workloads that own the agent's pods, each as TYPE/NAME. */
  readonly owners: readonly string[];
  /** The names of the agent's pods that have not terminated. */
  readonly pods: readonly string[];
  /** The subset of `pods` without a sidecar. */
  readonly podsWithoutSidecar: readonly string[];
  /** The agent's pods, running or terminated, that no policy selects. */
  readonly podsWithoutPolicy: readonly string[];
  /**
   * The active policies that select any of the agent's pods, formatted by `policyLabel`. They cannot be determined once
   * all pods are deleted.
   */
  readonly policies: readonly string[];
  /**
   * The time of the agent's last call, allowed or denied, in RFC 3339. Null if there was none in the last RECORD_DAYS.
   */
  readonly lastCall: string | null;
  /** Whether `lastCall` is exact. If its stored usage has no times, it is rounded down to the hour. */
  readonly isLastCallExact: boolean;
};

/** An agent without pods stays listed for this many days after its last call. */
export const RECORD_DAYS = 7;

export function parseAgentRecords(body: unknown): AgentRecord[] {
  const texts = (data: unknown): string[] => listOf(data).filter((each) => typeof each === 'string');
  return listOf(body)
    .map(mapOf)
    .map((data) => ({
      namespace: String(data.namespace),
      agent: String(data.agent),
      owners: texts(data.owners),
      pods: texts(data.pods),
      podsWithoutSidecar: texts(data.podsWithoutSidecar),
      podsWithoutPolicy: texts(data.podsWithoutPolicy),
      policies: texts(data.policies),
      lastCall: typeof data.lastCall === 'string' ? data.lastCall : null,
      isLastCallExact: data.isLastCallExact === true,
    }));
}
