// Finds the ways in which a pod of a fenced namespace is not fenced. The status of policies and the doctor both use it.

import { isDeepStrictEqual } from 'node:util';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { FENCE_POLICY, RELAY } from '../../../lib/agent-env/fence.ts';
import type { EgressRule } from '../fence-settings.ts';
import { isolatingPolicies, type NetworkPolicy } from '../pods/control-route.ts';

/** A pod with a sidecar. */
export type FencedPod = {
  readonly namespace: string;
  readonly labels: LabelSet;
  /** Whether its sidecar was injected with the relay. */
  readonly usesRelay?: boolean;
  /** Whether its sidecar has reached a port that the fence forbids. */
  readonly isFenceOpen: boolean;
};

export type FenceView = {
  /** The rules that the chart gives the pod's namespace; undefined if it is not fenced. */
  readonly rules: readonly EgressRule[] | undefined;
  /** The NetworkPolicies, which must include those of the pod's namespace. */
  readonly policies: readonly NetworkPolicy[];
};

/** `problem` says what is wrong with the pod, and `fix` is one sentence without a full stop. */
export type FenceGap = {
  readonly reason: 'FenceMissing' | 'FenceWidened' | 'FenceNotEnforced' | 'FenceChanged';
  readonly problem: string;
  readonly fix: string;
};

const RESTART = 'Restart the workload, so that its pods are injected again';

/** Returns the gap that explains the most, or undefined if the pod is fenced, or is not meant to be. */
export function findFenceGap(pod: FencedPod, { rules, policies }: FenceView): FenceGap | undefined {
  if (rules === undefined)
    return pod.usesRelay
      ? {
          reason: 'FenceChanged',
          problem: `the fence was removed, but the sidecar still calls ${RELAY}`,
          fix: RESTART,
        }
      : undefined;
  const isolating = isolatingPolicies(policies, { ...pod, isOnHost: false }, 'Egress');
  if (!isolating.some(({ metadata }) => metadata.name === FENCE_POLICY))
    return {
      reason: 'FenceMissing',
      problem: `the NetworkPolicy ${FENCE_POLICY} is missing, or does not select the pod`,
      fix: 'Apply the chart again with helm upgrade, which restores the policy',
    };
  const wider = isolating.find(({ spec }) => spec?.egress?.some((rule) => !isListed(rule, rules)));
  if (wider?.metadata.name === FENCE_POLICY)
    return {
      reason: 'FenceWidened',
      problem: `the NetworkPolicy ${FENCE_POLICY} has rules that the operators' chart values do not list`,
      fix: 'If the values have just changed, wait until the operators have restarted. Otherwise restore the policy with helm upgrade',
    };
  if (wider !== undefined)
    return {
      reason: 'FenceWidened',
      problem: `the NetworkPolicy ${wider.metadata.name} allows egress that the fence does not list`,
      fix: `Remove its egress rules for these pods, and list those that agents need in the chart value fences.${pod.namespace}.egress`,
    };
  if (!pod.usesRelay)
    return {
      reason: 'FenceChanged',
      problem: 'the pod started before the fence, and cannot use the relay',
      fix: RESTART,
    };
  if (!pod.isFenceOpen) return undefined;
  return {
    reason: 'FenceNotEnforced',
    problem: 'the sidecar reached a port that the fence forbids',
    fix: 'Turn on NetworkPolicy enforcement in the network plugin, and check that none of its own policies allows all egress',
  };
}

/** Whether each pair of a peer and a port in the rule is also in a listed rule. An empty list means any. */
function isListed(rule: EgressRule, listed: readonly EgressRule[]): boolean {
  const allowed = listed.flatMap(toPairs);
  return toPairs(rule).every((pair) => allowed.some((each) => isDeepStrictEqual(each, pair)));
}

function toPairs({ to, ports }: EgressRule): unknown[] {
  const orAny = <Item>(items: readonly Item[] = []) => (items.length > 0 ? items : [undefined]);
  // The API server fills in the protocol.
  return orAny(to).flatMap((peer) =>
    orAny(ports).map((port) => [peer, port && { protocol: 'TCP', ...port }]),
  );
}
