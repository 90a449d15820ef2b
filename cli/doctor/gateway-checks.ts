// Checks that policies apply to the calls that pass through gateways.

import type { Check } from './check.ts';
import { byWorkload, countPods, gatewayPods } from './components.ts';
import { selectingPolicies } from './policy-pods.ts';
import { whereOf } from './policy-words.ts';

const withoutPolicy: Check = {
  name: 'gateway-without-policy',
  title: 'No policy selects a gateway: no limit applies to its callers.',
  severity: 'mistake',
  find: (cluster) => {
    const selected = selectingPolicies(cluster).flatMap(({ pods }) => pods.filter((pod) => pod.isGateway));
    return byWorkload(gatewayPods(cluster).map(({ pod }) => pod))
      .filter(({ namespace }) => !selected.some((pod) => pod.namespace === namespace))
      .map(({ namespace, workload }) => ({
        where: `${workload} in ${namespace}`,
        problem: 'no policy selects the gateway, so no limit applies to its callers',
        fix: `apply a RateLimitPolicy without a selector in ${namespace}, or ${toLabelFix(namespace)}`,
      }));
  },
};

const notSelected: Check = {
  name: 'gateway-not-selected',
  title:
    'A policy selects the callers of a gateway instead of the gateway itself: the policy does not apply to their calls.',
  severity: 'mistake',
  find: (cluster) =>
    selectingPolicies(cluster).flatMap(({ resource, strayCallers }) =>
      [...Map.groupBy(strayCallers, ({ calledGateway = '' }) => calledGateway)].map(([namespace, pods]) => ({
        where: whereOf(resource),
        problem: `the policy selects ${countPods(pods)} whose calls go to a gateway in ${namespace}, but no gateway there`,
        note: 'a RateLimitPolicy can select only the gateway of its own namespace',
        fix: toLabelFix(namespace),
      })),
    ),
};

export const GATEWAY_CHECKS: readonly Check[] = [withoutPolicy, notSelected];

function toLabelFix(namespace: string): string {
  return `add the labels that the policy selects to the chart value gateways.${namespace}.labels`;
}
