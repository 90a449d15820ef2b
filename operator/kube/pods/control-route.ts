// Diagnoses why a pod's sidecar cannot reach the control plane: DNS settings or NetworkPolicies.
// Not every network plugin enforces NetworkPolicies, so use this only for a sidecar that is known to be disconnected.

import { BlockList, isIP } from 'node:net';
import type * as k8s from '@kubernetes/client-node';
import {
  type LabelSet,
  matchesLabels,
  NAMESPACE_NAME_LABEL,
  type Requirement,
} from '../../../core/policy/value/selector.ts';
import type { Json, PodSpec } from '../../inject/pod.ts';

export type NetworkPolicy = {
  readonly metadata: { readonly name: string; readonly namespace?: string };
  /** Raw JSON has `from`, which the client's model calls `_from`. */
  readonly spec?: Json<Pick<k8s.V1NetworkPolicySpec, 'podSelector' | 'policyTypes' | 'egress'>> & {
    readonly ingress?: readonly { readonly from?: Peers; readonly ports?: Ports }[];
  };
};

type Peers = Json<k8s.V1NetworkPolicyPeer[]> | undefined;
type Ports = Json<k8s.V1NetworkPolicyPort[]> | undefined;
type LabelSelector = Json<k8s.V1LabelSelector>;

/** A pod as returned by the API server. */
export type RoutedPod = {
  readonly metadata: { readonly namespace?: string; readonly labels?: LabelSet };
  readonly spec: Pick<PodSpec, 'dnsPolicy' | 'dnsConfig' | 'hostAliases' | 'hostNetwork'>;
  readonly status?: { readonly podIP?: string };
};

/** The connection from the sidecar of a pod to one operator. */
export type ControlRoute = {
  readonly pod: RoutedPod;
  readonly operator: RoutedPod;
  /** The name that the sidecar looks up: `SERVICE.NAMESPACE.svc`. */
  readonly host: string;
  readonly namespaceLabels: ReadonlyMap<string, LabelSet>;
  /** The NetworkPolicies, which must include those of both namespaces. */
  readonly policies: readonly NetworkPolicy[];
};

/** One end of a connection, as NetworkPolicies see it. */
type Endpoint = {
  readonly namespace: string;
  readonly namespaceLabels: LabelSet;
  readonly labels: LabelSet;
  readonly ip: string | undefined;
  /**
   * Whether the pod uses the host network. With most network plugins, no policy applies to such a pod, and no selector
   * matches it.
   */
  readonly isOnHost: boolean;
};

type Connection = { readonly pod: Endpoint; readonly operator: Endpoint } & Pick<ControlRoute, 'policies'>;

/** A reason why a sidecar cannot connect. `problem` is one clause. `fix` is a shell command, or else an instruction. */
export type Obstacle = { readonly problem: string; readonly fix: string };

/** The port for sidecars, and its name in the operator's pod. */
const CONTROL_PORT = { protocol: 'TCP', number: 15_590, name: 'control' };
const DNS_PORT = { protocol: 'UDP', number: 53, name: 'dns' };
const DNS_NAMESPACE = 'kube-system';

const PRIVATE_RANGES = [
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.168.0.0/16',
  'fc00::/7',
];

const MAX_NAME = 253;

/** Returns all obstacles, so that the user can fix them in one pass. */
export function findObstacles({ pod, operator, host, namespaceLabels, policies }: ControlRoute): Obstacle[] {
  const toEndpoint = ({ metadata: { namespace = '', labels = {} }, spec, status }: RoutedPod): Endpoint => ({
    namespace,
    namespaceLabels: namespaceLabels.get(namespace) ?? {},
    labels,
    ip: status?.podIP,
    isOnHost: spec.hostNetwork === true,
  });
  const connection = { pod: toEndpoint(pod), operator: toEndpoint(operator), policies };
  const needsDns = !pod.spec.hostAliases?.some(({ hostnames }) => hostnames?.includes(host));
  return [
    needsDns ? findForeignDns(pod.spec, host) : undefined,
    findEgressBlock(connection, needsDns),
    findIngressBlock(connection),
  ].filter((each) => each !== undefined);
}

/**
 * Finds DNS settings that keep the pod from resolving `host`. Resolving it requires both the cluster's name server and
 * the cluster's search domain.
 */
function findForeignDns({ dnsPolicy, dnsConfig }: RoutedPod['spec'], host: string): Obstacle | undefined {
  const mayBeOwn =
    dnsConfig?.searches?.length &&
    dnsConfig.nameservers?.some((ip) => PRIVATE_RANGES.some((range) => isInRange(ip, range)));
  if (dnsPolicy !== 'Default' && (dnsPolicy !== 'None' || mayBeOwn)) return undefined;
  return {
    problem: `with dnsPolicy ${dnsPolicy} the pod cannot resolve ${host}`,
    fix: "set dnsPolicy: ClusterFirst in the pod's template, and replace the pod",
  };
}

function findEgressBlock({ pod, operator, policies }: Connection, needsDns: boolean): Obstacle | undefined {
  const isolating = isolatingPolicies(policies, pod, 'Egress');
  const rules = isolating.flatMap(({ spec }) => spec?.egress ?? []);
  const reaches = (peer: Endpoint, port: typeof DNS_PORT): boolean =>
    rules.some(({ to, ports }) => hasPort(ports, port) && hasPeer(to, peer, pod.namespace));
  // The location of cluster DNS varies, so assume that any rule for the DNS port covers it. Like the operator, the name
  // servers have addresses in the pod network.
  const dns = {
    ...operator,
    isOnHost: false,
    namespace: DNS_NAMESPACE,
    namespaceLabels: { [NAMESPACE_NAME_LABEL]: DNS_NAMESPACE },
    labels: { 'k8s-app': 'kube-dns' },
  };
  const hasDns =
    reaches(dns, DNS_PORT) || rules.some(({ ports }) => ports?.length && hasPort(ports, DNS_PORT));
  const toControl = {
    ...(!operator.isOnHost && { to: [peerIn(operator.namespace)] }),
    ports: [{ port: CONTROL_PORT.number }],
  };
  const toDns = {
    to: [peerIn(DNS_NAMESPACE)],
    ports: ['UDP', 'TCP'].map((protocol) => ({ port: DNS_PORT.number, protocol })),
  };
  const missing = new Map<string, object>();
  if (!reaches(operator, CONTROL_PORT))
    missing.set(`port ${CONTROL_PORT.number} in the namespace ${operator.namespace}`, toControl);
  if (needsDns && !hasDns) missing.set("the cluster's DNS", toDns);
  const [first] = isolating;
  if (first === undefined || missing.size === 0) return undefined;
  return {
    problem: `the NetworkPolicy ${first.metadata.name} blocks egress to ${[...missing.keys()].join(' and to ')}`,
    fix: toApply(first, 'flyball-egress', { policyTypes: ['Egress'], egress: [...missing.values()] }),
  };
}

function findIngressBlock({ pod, operator, policies }: Connection): Obstacle | undefined {
  const isolating = isolatingPolicies(policies, operator, 'Ingress');
  const rules = isolating.flatMap(({ spec }) => spec?.ingress ?? []);
  const [first] = isolating;
  if (
    first === undefined ||
    rules.some(({ from, ports }) => hasPort(ports, CONTROL_PORT) && hasPeer(from, pod, operator.namespace))
  )
    return undefined;
  const ingress = [{ from: [peerIn(pod.namespace)], ports: [{ port: CONTROL_PORT.number }] }];
  return {
    problem: `the NetworkPolicy ${operator.namespace}/${first.metadata.name} blocks ingress to port ${CONTROL_PORT.number} of the operators`,
    fix: toApply(first, `flyball-from-${pod.namespace}`, { policyTypes: ['Ingress'], ingress }),
  };
}

/**
 * Returns a command that adds the rules as a second NetworkPolicy. The existing policy is not edited, because a
 * controller may own it and revert the edit. The new policy reuses its selector, because a wider selector would isolate
 * other pods. Quoting is safe, because names and labels cannot contain a quote.
 */
function toApply({ metadata, spec }: NetworkPolicy, suffix: string, rules: object): string {
  const name = `${metadata.name.slice(0, MAX_NAME - suffix.length - 1).replace(/\.$/, '')}-${suffix}`;
  const policy = {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name, namespace: metadata.namespace },
    spec: { podSelector: spec?.podSelector ?? {}, ...rules },
  };
  return `echo '${JSON.stringify(policy)}' | kubectl apply -f -`;
}

function peerIn(namespace: string): object {
  return { namespaceSelector: { matchLabels: { [NAMESPACE_NAME_LABEL]: namespace } } };
}

/**
 * Returns the NetworkPolicies that isolate the pod. An isolated pod can use only the traffic that one of these policies
 * allows.
 */
export function isolatingPolicies(
  policies: readonly NetworkPolicy[],
  { namespace, labels, isOnHost }: Pick<Endpoint, 'namespace' | 'labels' | 'isOnHost'>,
  type: 'Ingress' | 'Egress',
): NetworkPolicy[] {
  if (isOnHost) return [];
  return policies.filter(
    ({ metadata, spec }) =>
      metadata.namespace === namespace &&
      spec?.policyTypes?.includes(type) &&
      isSelected(spec.podSelector, labels),
  );
}

function hasPort(ports: Ports, wanted: typeof DNS_PORT): boolean {
  if (!ports?.length) return true;
  return ports.some(({ protocol = 'TCP', port = wanted.name, endPort }) => {
    const isWanted =
      typeof port === 'number'
        ? port <= wanted.number && wanted.number <= (endPort ?? port)
        : port === wanted.name;
    return isWanted && protocol === wanted.protocol;
  });
}

/** Whether a rule's peers include this endpoint. `namespace` is the policy's namespace. */
function hasPeer(peers: Peers, peer: Endpoint, namespace: string): boolean {
  if (!peers?.length) return true;
  return peers.some(({ ipBlock, namespaceSelector, podSelector }) => {
    if (ipBlock !== undefined)
      return isInRange(peer.ip, ipBlock.cidr) && !ipBlock.except?.some((range) => isInRange(peer.ip, range));
    const isThere =
      namespaceSelector === undefined
        ? peer.namespace === namespace
        : isSelected(namespaceSelector, peer.namespaceLabels);
    return isThere && !peer.isOnHost && isSelected(podSelector, peer.labels);
  });
}

function isSelected(
  { matchLabels = {}, matchExpressions = [] }: LabelSelector = {},
  labels: LabelSet,
): boolean {
  const equal = Object.entries(matchLabels).map(([key, value]) => ({ key, operator: 'In', values: [value] }));
  // The cast is safe: the API server validates selector operators.
  return matchesLabels([...equal, ...matchExpressions] as Requirement[], labels);
}

function isInRange(ip = '', range: string): boolean {
  const [network = '', bits] = range.split('/');
  const version = isIP(network);
  // Compare the IP versions first, because a BlockList matches every IPv4 address against ::/0.
  if (version === 0 || version !== isIP(ip)) return false;
  const family = version === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  list.addSubnet(network, Number(bits), family);
  return list.check(ip, family);
}
