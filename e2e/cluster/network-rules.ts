// NetworkPolicies as rules for nftables, for a cluster whose network plugin ignores them. Supports only the features
// that our own policies and those of agent-sandbox use, and throws on anything else.
// https://kubernetes.io/docs/concepts/services-networking/network-policies/

import { z } from 'zod';

const labels = z.record(z.string(), z.string()).default({});
const expression = z.strictObject({
  key: z.string(),
  operator: z.enum(['In', 'NotIn']),
  values: z.array(z.string()),
});
const selector = z.strictObject({ matchLabels: labels, matchExpressions: z.array(expression).default([]) });
const cidr = z.union([z.cidrv4(), z.cidrv6()]);
const peers = z
  .array(
    z.union([
      z.strictObject({ podSelector: selector, namespaceSelector: selector.optional() }),
      z.strictObject({ namespaceSelector: selector }),
      z.strictObject({ ipBlock: z.strictObject({ cidr, except: z.array(cidr).default([]) }) }),
    ]),
  )
  .optional();
const protocol = z.enum(['TCP', 'UDP']).transform((name) => name.toLowerCase());
const port = z.strictObject({ protocol, port: z.number() });
const ownPort = z.strictObject({ protocol, port: z.union([z.number(), z.string()]) });

const policy = z.object({
  kind: z.literal('NetworkPolicy'),
  metadata: z.object({ namespace: z.string() }),
  spec: z.strictObject({
    podSelector: selector,
    policyTypes: z.array(z.enum(['Ingress', 'Egress'])),
    ingress: z.array(z.strictObject({ from: peers, ports: z.array(ownPort).optional() })).default([]),
    egress: z.array(z.strictObject({ to: peers, ports: z.array(port).optional() })).default([]),
  }),
});
const namespace = z.object({
  kind: z.literal('Namespace'),
  metadata: z.object({ name: z.string(), labels }),
});
const containerPort = z.object({ name: z.string().optional(), containerPort: z.number() });
const pod = z.object({
  kind: z.literal('Pod'),
  metadata: z.object({ namespace: z.string(), labels }),
  spec: z.object({ containers: z.array(z.object({ ports: z.array(containerPort).default([]) })) }),
  status: z.object({ phase: z.string(), podIP: z.string().default('') }),
});
const slice = z.object({
  kind: z.literal('EndpointSlice'),
  metadata: z.object({ name: z.string() }),
  endpoints: z.array(z.object({ addresses: z.array(z.string()) })).nullable(),
});
const resources = z.array(z.discriminatedUnion('kind', [policy, namespace, pod, slice]));

type Labels = z.infer<typeof labels>;
type Peers = NonNullable<z.infer<typeof peers>>;
type Policy = z.infer<typeof policy>;
type Pod = z.infer<typeof pod>;
type Item = z.infer<typeof resources>[number];

/**
 * Converts all NetworkPolicies, namespaces and pods of a cluster to input for `nft -f` on its single node, replacing
 * earlier rules.
 *
 * A pod is unrestricted until it is listed, but every packet is checked, so its forbidden connections break then.
 * Traffic from the node to pods is allowed, because probes need it. Traffic from the node through a Service is the API
 * server calling a webhook. In most clusters that comes from another machine, so it is treated as external.
 */
export function toNetworkRules(listed: readonly unknown[]): string {
  const items = resources.parse(listed);
  const known = items.filter((item) => item.kind === 'Pod').filter(hasAddress);
  const governed = items
    .filter((item) => item.kind === 'NetworkPolicy')
    .flatMap((policy) =>
      choose([{ podSelector: policy.spec.podSelector }], policy, items).map((pod) => ({ pod, policy })),
    );
  const isolated = (type: 'Ingress' | 'Egress') =>
    governed.filter(({ policy }) => policy.spec.policyTypes.includes(type));
  return `
    table ip network-policies
    delete table ip network-policies
    table ip network-policies {
      chain arriving {
        ${isolated('Ingress')
          .flatMap(({ pod, policy }) => arriving(pod, policy, items))
          .join('\n')}
        ${isolated('Ingress')
          .map(({ pod }) => `ip daddr ${pod.status.podIP} drop`)
          .join('\n')}
      }
      chain leaving {
        ${isolated('Egress')
          .flatMap(({ pod, policy }) => leaving(pod, policy, items))
          .join('\n')}
        ${isolated('Egress')
          .map(({ pod }) => `ip saddr ${pod.status.podIP} drop`)
          .join('\n')}
      }
      chain between-pods {
        type filter hook forward priority filter
        ct direction reply accept
        jump leaving
        ${known.map(({ status }) => `ip saddr ${status.podIP} jump arriving`).join('\n')}
      }
      chain to-node {
        type filter hook input priority filter
        ct direction original jump leaving
      }
      chain from-node {
        type filter hook output priority filter
        ct direction original ct status dnat jump arriving
      }
    }`;
}

/** The ingress that this policy allows for the pod. Egress is handled below. */
function arriving({ spec, status }: Pod, policy: Policy, items: readonly Item[]): readonly string[] {
  const own = spec.containers.flatMap(({ ports }) => ports);
  const numbers = new Map<unknown, number>(own.map(({ name, containerPort }) => [name, containerPort]));
  return policy.spec.ingress.flatMap(({ from, ports }) =>
    matchPeers('saddr', from, policy, items).flatMap((peer) =>
      matchPorts(ports, numbers).map((port) => `${peer} ip daddr ${status.podIP} ${port} return`),
    ),
  );
}

function leaving({ status }: Pod, policy: Policy, items: readonly Item[]): readonly string[] {
  return policy.spec.egress.flatMap(({ to, ports }) =>
    matchPeers('daddr', to, policy, [...items, ...toNameServers(items)]).flatMap((peer) =>
      matchPorts(ports).map((port) => `ip saddr ${status.podIP} ${peer} ${port} return`),
    ),
  );
}

/** The testbed's name server is a process on the node. As a destination, it stands for the pods of a real cluster. */
function toNameServers(items: readonly Item[]): readonly Pod[] {
  const metadata = { namespace: 'kube-system', labels: { 'k8s-app': 'kube-dns' } };
  return items
    .flatMap(
      (item) => (item.kind === 'EndpointSlice' && item.metadata.name === 'kube-dns' && item.endpoints) || [],
    )
    .flatMap(({ addresses }) => addresses)
    .map((podIP) => ({
      kind: 'Pod',
      metadata,
      spec: { containers: [] },
      status: { phase: 'Running', podIP },
    }));
}

/** One nftables expression for each port. `numbers` resolves the names of ports. */
function matchPorts(
  ports: readonly z.infer<typeof ownPort>[] | undefined,
  numbers?: ReadonlyMap<unknown, number>,
): readonly string[] {
  return ports?.map(({ protocol, port }) => `${protocol} dport ${numbers?.get(port) ?? port}`) ?? [''];
}

/** One nftables expression for each address or block. IPv6 blocks are skipped, because the cluster has no IPv6. */
function matchPeers(
  side: 'saddr' | 'daddr',
  peers: Peers | undefined,
  policy: Policy,
  items: readonly Item[],
): readonly string[] {
  if (peers === undefined) return [''];
  const blocks = peers
    .flatMap((peer) => ('ipBlock' in peer && !peer.ipBlock.cidr.includes(':') ? [peer.ipBlock] : []))
    .map(({ cidr, except }) => [cidr, ...except].join(` ip ${side} != `));
  return [...blocks, ...choose(peers, policy, items).map(({ status }) => status.podIP)].map(
    (match) => `ip ${side} ${match}`,
  );
}

/** The pods that a policy's peers select. */
function choose(peers: Peers, { metadata: { namespace } }: Policy, items: readonly Item[]): readonly Pod[] {
  const namespaces = items.filter((item) => item.kind === 'Namespace');
  const labelsOf = (name: string): Labels =>
    namespaces.find(({ metadata }) => metadata.name === name)?.metadata.labels ?? {};
  const isMeant = ({ metadata }: Pod): boolean =>
    peers.some((peer) => {
      if ('ipBlock' in peer) return false;
      const isInNamespace = peer.namespaceSelector
        ? holds(peer.namespaceSelector, labelsOf(metadata.namespace))
        : metadata.namespace === namespace;
      return isInNamespace && (!('podSelector' in peer) || holds(peer.podSelector, metadata.labels));
    });
  return items.filter((item) => item.kind === 'Pod').filter((pod) => hasAddress(pod) && isMeant(pod));
}

/** The address of a terminated pod may have been reassigned to another pod. */
function hasAddress({ status }: Pod): boolean {
  return status.podIP !== '' && /Pending|Running/.test(status.phase);
}

function holds({ matchLabels, matchExpressions }: z.infer<typeof selector>, given: Labels): boolean {
  return (
    Object.entries(matchLabels).every(([key, value]) => given[key] === value) &&
    matchExpressions.every(
      ({ key, operator, values }) => values.some((value) => given[key] === value) === (operator === 'In'),
    )
  );
}
