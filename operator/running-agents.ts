// Which agents are running, and under which names.

import type { AgentActivity } from '../core/page/agent-activity.ts';
import type { StopTarget } from '../core/policy/stop-rule.ts';
import { coversAgent } from '../core/stops/stop.ts';
import type { RecordedPod } from './agent-records.ts';
import type { RegisteredSidecar } from './sidecars/register-layout.ts';

type Sidecar = Pick<RegisteredSidecar, 'namespace' | 'agent' | 'podUid' | 'appliedLabels'>;

/**
 * Gives each pod from a warm pool the names that its connected sidecar enforces. They differ from those of its claim
 * if the claim was edited later.
 */
export function withActiveNames(pods: readonly RecordedPod[], connected: readonly Sidecar[]): RecordedPod[] {
  const byPod = new Map(connected.map((sidecar) => [sidecar.podUid, sidecar]));
  return pods.map((pod) => {
    const sidecar = byPod.get(pod.uid);
    const names = sidecar === undefined ? pod.claim?.names : sidecar.appliedLabels?.claimed;
    return names === undefined ? pod : { ...pod, agent: names.agent, alias: names.alias };
  });
}

/** Whether the target's namespace and agent match a running agent. Pass the pods through `withActiveNames` first. */
export function matchesRunningAgent(
  target: StopTarget,
  known: {
    readonly pods: readonly RecordedPod[];
    readonly sidecars: readonly Sidecar[];
    readonly activity: readonly Pick<AgentActivity, 'namespace' | 'agent'>[];
  },
): boolean {
  return [
    ...known.pods.filter(({ isInjected, hasEnded }) => isInjected && !hasEnded),
    ...known.sidecars.filter(({ podUid }) => podUid === ''),
    // A sidecar outside Kubernetes can govern several agents, which are known only from their calls.
    ...known.activity,
  ].some((agent) => coversAgent(target, agent));
}
