// Adds to the views of a sidecar what an agent's standing is computed from: which policies govern it, and whose run this is.

import { UNKNOWN } from '../../../core/call/call.ts';
import { toRecordedValues } from '../../../core/call/custom-parts.ts';
import { parseRunName } from '../../../core/call/pod-name.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { type AgentActivity, type AgentCaller, toIdleAgent } from '../../../core/page/agent-activity.ts';
import type { KeyView } from '../../../core/view/limit-view.ts';
import type { Governor } from '../../call/governor.ts';
import { userOf, type Workload } from '../../identity/identity.ts';

/** Sets the scopes of each caller to the labels of the active policies that have limits or stops. */
export function withScopes(agents: readonly AgentActivity[], { views, active }: Governor): AgentActivity[] {
  const stopping = active.stops.flatMap(({ by }) => (typeof by === 'string' ? [] : policyLabel(by)));
  const scopes = [...new Set([...views.revisions.keys(), ...stopping])];
  const toScoped = (caller: AgentCaller): AgentCaller => ({ ...caller, scopes });
  return agents.map((each) => ({
    ...each,
    callers: (each.callers?.length ? each.callers : [{}]).map(toScoped),
  }));
}

/** Adds the agent of a run that has made no call yet, because a spent budget already blocks it. */
export function withOwnAgent(
  agents: readonly AgentActivity[],
  workload: Workload,
  { active }: Governor,
): readonly AgentActivity[] {
  const { tenant, agent, agentAlias, pod } = workload;
  if (agents.length > 0 || !isRun(workload)) return agents;
  const { user, userVerified: isVerified } = userOf(workload, { said: undefined }, undefined);
  const keys = toRecordedValues(active.readKeys?.({}) ?? {});
  return [toIdleAgent(tenant, agent, [{ agentAlias, pod, user, isVerified, keys }])];
}

/** Names the agent in the limits that a run has to itself, and gives them their key before its first call. */
export function withOwnRun<View extends KeyView>(limits: readonly View[], workload: Workload): View[] {
  const { agent, pod } = workload;
  return limits.map((limit) => {
    const key = limit.per?.join() === 'pod' ? { pod, ...limit.key } : limit.key;
    return isRun(workload) && key.pod === pod ? { ...limit, key, runOf: agent } : limit;
  });
}

/** A service on a port that the system has chosen is named like a run, but has no agent of its own. */
export function isRun({ agent, pod }: Workload): boolean {
  return agent !== UNKNOWN && parseRunName(pod) !== undefined;
}
