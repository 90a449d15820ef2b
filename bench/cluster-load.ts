// Shared helpers for cluster benchmarks.

import type { Installation } from '../e2e/installation.ts';

const MIB = 2 ** 20;

/** The kubelet's summary of a node's containers: their working sets, as the cgroups count them. */
type Summary = {
  readonly pods: readonly {
    readonly podRef: { readonly namespace: string };
    readonly containers?: readonly {
      readonly name: string;
      readonly memory?: { readonly workingSetBytes?: number };
    }[];
  }[];
};

/** Working sets in MiB. */
export async function readMemory(
  flyball: Installation,
  namespace: string,
  container: string,
): Promise<number[]> {
  const [node = ''] = (await flyball.kubectl('get', 'nodes', '-o', 'name')).split('\n');
  const path = `/api/v1/nodes/${node.replace('node/', '')}/proxy/stats/summary`;
  const { pods } = JSON.parse(await flyball.kubectl('get', '--raw', path)) as Summary;
  return pods
    .filter(({ podRef }) => podRef.namespace === namespace)
    .flatMap(({ containers = [] }) => containers.filter(({ name }) => name === container))
    .map(({ memory }) => (memory?.workingSetBytes ?? 0) / MIB);
}

/** Creates `count` policies in the agents' namespace. The policies select no agent. */
export async function createPolicies(flyball: Installation, count: number): Promise<void> {
  const policies = Array.from({ length: count }, (_, i) => ({
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'RateLimitPolicy',
    metadata: { name: `many-${i}`, namespace: 'agents' },
    spec: {
      selector: { matchLabels: { app: `app-${i}` } },
      limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit: 600, window: '1m' }] }],
    },
  }));
  const list = { apiVersion: 'v1', kind: 'List', items: policies };
  await flyball.cluster.run('kubectl', ['create', '-f', '-'], JSON.stringify(list));
}
