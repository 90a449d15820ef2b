import { describe, expect, it } from 'vitest';
import { readAgentPod } from '../../../../operator/kube/pods/agent-pod.ts';
import {
  findObstacles,
  type NetworkPolicy,
  type RoutedPod,
} from '../../../../operator/kube/pods/control-route.ts';
import { HiddenControl } from '../../../../operator/kube/pods/hidden-control.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import {
  networkPolicyOf,
  OPENCLAW,
  OPENCLAW_LABELS,
  SANDBOX,
  SANDBOX_DNS,
  SANDBOX_LABELS,
} from './platform-networks.ts';

const HOST = 'flyball.flyball.svc';
const NAMESPACES = new Map(
  ['agents', 'flyball'].map((name) => [name, { 'kubernetes.io/metadata.name': name }]),
);
const DNS = { ports: [{ protocol: 'UDP', port: 53 }] };

const podOf = (labels = {}, spec = {}): RoutedPod => ({ metadata: { namespace: 'agents', labels }, spec });
const allowing = (rule: object) => [networkPolicyOf('own', { egress: [DNS, rule] })];

function obstaclesOf(pod: RoutedPod, policies: readonly NetworkPolicy[], podIP = '10.0.0.9') {
  const operator = {
    metadata: { namespace: 'flyball', labels: { app: 'flyball' } },
    spec: {},
    status: { podIP },
  };
  return findObstacles({ pod, operator, host: HOST, namespaceLabels: NAMESPACES, policies });
}

it('suggests a rule without a peer if the operator uses hostNetwork', () => {
  const operator = { metadata: { namespace: 'flyball' }, spec: { hostNetwork: true } };
  const route = { pod: podOf(), operator, host: HOST, namespaceLabels: NAMESPACES };
  const ports = [{ port: 15_590 }];
  const closed = networkPolicyOf('closed', { policyTypes: ['Ingress'] }, 'flyball');
  expect(
    findObstacles({ ...route, policies: allowing({ to: [{ namespaceSelector: {} }], ports }) }),
  ).toMatchObject([{ fix: expect.stringContaining('"egress":[{"ports":[{"port":15590}]}]') }]);
  expect(findObstacles({ ...route, policies: [...allowing({ ports }), closed] })).toEqual([]);
});

const ALIASED = { ...SANDBOX_DNS, hostAliases: [{ ip: '10.96.0.9', hostnames: [HOST] }] };
const CONTROL = /blocks egress to port 15590 in the namespace flyball$/;

it.each<[string, RoutedPod, readonly NetworkPolicy[], readonly RegExp[]]>([
  ["OpenClaw's operator", podOf(OPENCLAW_LABELS), [OPENCLAW, SANDBOX], [CONTROL]],
  [
    'agent-sandbox',
    podOf(SANDBOX_LABELS, SANDBOX_DNS),
    [SANDBOX],
    [/dnsPolicy None/, /15590 .* and to the cluster's DNS/],
  ],
  ['a sandbox with a host alias', podOf(SANDBOX_LABELS, ALIASED), [SANDBOX], [CONTROL]],
  ['policies that select other pods', podOf(), [OPENCLAW, SANDBOX, networkPolicyOf('all', {}, 'other')], []],
  ['an ingress-only policy', podOf(), [networkPolicyOf('in', { policyTypes: ['Ingress'] })], []],
  ["the node's DNS", podOf({}, { dnsPolicy: 'Default' }), [], [/dnsPolicy Default/]],
  [
    "an explicit rule for the cluster's DNS",
    podOf({}, { dnsPolicy: 'None', dnsConfig: { nameservers: ['10.96.0.10'], searches: ['cluster.local'] } }),
    [],
    [],
  ],
  ['a port range', podOf(), allowing({ ports: [{ port: 15_000, endPort: 16_000 }] }), []],
  ['a named port', podOf(), allowing({ ports: [{ port: 'control' }] }), []],
  ['a UDP rule for the port', podOf(), allowing({ ports: [{ port: 15_590, protocol: 'UDP' }] }), [CONTROL]],
  ['the pod network', podOf(), allowing({ to: [{ ipBlock: { cidr: '10.0.0.0/16' } }] }), []],
  [
    "a selector for the operators' labels in the pod's own namespace",
    podOf(),
    allowing({ to: [{ podSelector: { matchLabels: { app: 'flyball' } } }] }),
    [CONTROL],
  ],
  [
    'all namespaces but one',
    podOf(),
    allowing({
      to: [
        {
          namespaceSelector: {
            matchExpressions: [
              { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['flyball'] },
            ],
          },
        },
      ],
    }),
    [CONTROL],
  ],
  [
    'a control plane that denies all ingress',
    podOf(),
    [networkPolicyOf('deny', { policyTypes: ['Ingress'] }, 'flyball')],
    [/flyball\/deny blocks ingress/],
  ],
])(
  'identifies exactly what blocks traffic under %s, and the suggested rules unblock it',
  (_case, pod, policies, expected) => {
    const found = obstaclesOf(pod, policies);
    expect(found.map(({ problem }) => problem)).toEqual(expected.map((each) => expect.stringMatching(each)));
    const added: NetworkPolicy[] = found.flatMap(({ fix }) =>
      JSON.parse(/^echo '(.*)' \|/.exec(fix)?.[1] ?? '[]'),
    );
    expect(
      obstaclesOf({ ...pod, spec: { ...pod.spec, dnsPolicy: 'ClusterFirst' } }, [...policies, ...added]),
    ).toEqual([]);
    // A wider selector would isolate other pods.
    for (const { spec } of added)
      expect(policies.map((each) => each.spec?.podSelector)).toContainEqual(spec?.podSelector);
  },
);

it('an IPv6 address is matched against the IPv6 ranges', () => {
  const counts = ['fd00::9', '2001:db8::9'].map(
    (ip) => obstaclesOf(podOf(SANDBOX_LABELS), [SANDBOX], ip).length,
  );
  expect(counts).toEqual([1, 0]);
});

describe('the event about an unreachable control plane', () => {
  function start(count: number, isPublisher = true) {
    const status = { initContainerStatuses: [{ name: 'flyball', state: { running: {} } }] };
    const spec = { initContainers: [{ name: 'flyball' }] };
    const pods = new Map(
      Array.from({ length: count }, (_, at) => [
        `agents/${at}`,
        readAgentPod({ metadata: { namespace: 'agents', name: `${at}`, uid: at }, spec, status }),
      ]),
    ).set('flyball/operator', readAgentPod({}));
    const clock = new VirtualClock();
    const reported: string[] = [];
    const hidden = new HiddenControl({
      settings: { name: 'operator', namespace: 'flyball', service: 'flyball' },
      client: {
        send: async ({ path }) => (path.endsWith('policies') ? { items: [] } : podOf({}, SANDBOX_DNS)),
      },
      clock,
      log: SILENT,
      events: { record: ({ name }) => void reported.push(name) },
      watch: { pods, namespaceLabels: NAMESPACES },
      state: () => ({ isPublisher, sidecars: [{ podUid: '0' }] }),
    });
    return async (nowMs: number): Promise<string> => {
      clock.skip(nowMs - clock.nowMs());
      await hidden.search();
      return reported.splice(0).join();
    };
  }

  it('is emitted once per sidecar that has not connected in 5 s, a few at a time', async () => {
    const searchAt = start(8);
    const reported = [
      await searchAt(0),
      await searchAt(5_000),
      await searchAt(7_500),
      await searchAt(10_000),
    ];
    expect(reported).toEqual(['', '1,2,3,4,5', '6,7', '']);
  });

  it('is emitted by only one replica', async () => {
    const searchAt = start(2, false);
    expect([await searchAt(0), await searchAt(5_000)]).toEqual(['', '']);
  });
});
