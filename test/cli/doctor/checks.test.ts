// Each row is one fault in an otherwise healthy cluster: its check finds it, and no other check finds anything.

import { describe, expect, it } from 'vitest';
import { BYPASS_CHECKS } from '../../../cli/doctor/bypass-checks.ts';
import type { ClusterSnapshot } from '../../../cli/doctor/check.ts';
import { CHECKS, diagnose } from '../../../cli/doctor/checks.ts';
import { INSTALL } from '../../../cli/doctor/components.ts';
import { GATEWAY_CHECKS } from '../../../cli/doctor/gateway-checks.ts';
import type { PodResource } from '../../../cli/doctor/resources.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import { SANDBOX, SANDBOX_DNS, SANDBOX_LABELS } from '../../operator/kube/pods/platform-networks.ts';
import {
  type AgentChange,
  agentPod,
  barePod,
  HEALTHY,
  hubOf,
  limitOf,
  NOW_MS,
  operatorOf,
  ownPod,
  policyOf,
  replicaOf,
  SELECTOR,
  webhooksOf,
} from './healthy-cluster.ts';

const [OPERATOR, ETCD, AGENT] = [ownPod('operator'), ownPod('etcd'), agentPod()];

function namespaceWith(labels: Readonly<Record<string, string>>): Partial<ClusterSnapshot> {
  const metadata = { name: 'agents', labels: { 'kubernetes.io/metadata.name': 'agents', ...labels } };
  return { namespaces: [{ metadata }] };
}

function unscheduled(pod: PodResource, message: string): PodResource {
  const conditions = [{ type: 'PodScheduled', status: 'False', message }];
  return { ...pod, status: { phase: 'Pending', conditions } };
}

function policies(...given: ClusterSnapshot['policies']): Partial<ClusterSnapshot> {
  return { policies: given };
}

function optedOut(container: Partial<PodResource['spec']['containers'][number]>): PodResource {
  const pod = barePod({ labels: { 'flyball.dev/inject': 'disabled' } });
  return { ...pod, spec: { containers: [{ name: 'agent', ...container }] } };
}

function confirmed(lastConfirmedTime: string): ClusterSnapshot['policies'][number] {
  return policyOf('review', { limits: [limitOf('calls', 600)] }, { status: { lastConfirmedTime } });
}

const BOUNDS = { name: 'bounds', namespace: 'agents' };

/** Includes a Deployment that has no pods yet. */
const WITH_PLANNED = [
  ...HEALTHY.deployments,
  {
    metadata: { name: 'next', namespace: 'agents' },
    spec: { template: { spec: { containers: [{ name: 'agent' }] } } },
  },
];

/** A replica that has not seen the sidecar agents/lost for `missingMs`. */
function missing(missingMs: number): ClusterSnapshot['replicas'][number] {
  return replicaOf({ store: 'well', missing: [{ namespace: 'agents', name: 'lost', missingMs }] });
}

function definitionsWithout(field: string): ClusterSnapshot['definitions'] {
  return JSON.parse(
    JSON.stringify(HEALTHY.definitions, (name, value: unknown) =>
      name === 'properties' ? { ...mapOf(value), [field]: undefined } : value,
    ),
  ) as ClusterSnapshot['definitions'];
}

const OLD_DEFINITIONS = definitionsWithout('failureMode');

const MISTAKES: readonly (readonly [check: string, change: Partial<ClusterSnapshot>, says: RegExp])[] = [
  [
    'installed-twice',
    {
      deployments: [operatorOf('flyball'), operatorOf('other')],
      webhookConfigurations: [...HEALTHY.webhookConfigurations, webhooksOf('other')],
      endpointSlices: HEALTHY.endpointSlices.flatMap((slice) => [
        slice,
        { ...slice, metadata: { ...slice.metadata, namespace: 'other' } },
      ]),
      pods: [OPERATOR, ETCD, AGENT, { ...OPERATOR, metadata: { ...OPERATOR.metadata, namespace: 'other' } }],
    },
    /other\/flyball.*in addition to flyball\/flyball/,
  ],
  [
    'hub-not-ready',
    { deployments: [...HEALTHY.deployments, hubOf(0)] },
    /flyball-hub\/hub: the deployment has no pods/,
  ],
  [
    'hub-unreachable',
    {
      replicas: [
        replicaOf({
          store: 'well',
          hub: { url: 'https://hub:1', outage: { shards: [7], durationMs: 15_000, problem: 'no response' } },
        }),
      ],
    },
    /hub https:\/\/hub:1: flyball\/flyball-operator failed to lease from the hub for 15.?s: no response/,
  ],
  [
    'hub-missing',
    policies(
      policyOf(
        'review',
        { limits: [limitOf('calls', 600)] },
        { status: { conditions: [{ type: 'Enforced', reason: 'HubMissing' }] } },
      ),
    ),
    /hub\.url is not set/,
  ],
  ['operator-not-ready', { pods: [ownPod('operator', false), ETCD, AGENT] }, /0 of 1 pods are ready/],
  [
    'operator-not-ready',
    {
      pods: [ETCD, AGENT],
      deployments: [
        {
          ...operatorOf('flyball'),
          status: { conditions: [{ type: 'ReplicaFailure', status: 'True', message: 'exceeded quota' }] },
        },
      ],
    },
    /the deployment has no pods: exceeded quota.*kubectl get events -n flyball/,
  ],
  ['one-replica', { deployments: [operatorOf('flyball', 1)] }, /--set replicas=2/],
  ['etcd-unwell', { replicas: [replicaOf({ store: 'full' })] }, /NOSPACE.*alarm disarm/],
  [
    'etcd-unwell',
    { replicas: [replicaOf({ store: 'silent' })] },
    /is not responding to flyball\/flyball-operator/,
  ],
  [
    'etcd-unwell',
    { pods: [OPERATOR, unscheduled(ETCD, 'pod has unbound PersistentVolumeClaims'), AGENT] },
    /pod flyball\/flyball-etcd: the pod cannot be scheduled: pod has unbound.*kubectl patch pvc data-flyball-etcd -n flyball/,
  ],
  [
    'etcd-foreign',
    { replicas: [replicaOf({ store: 'foreign', storeProblem: 'etcd belongs to another installation' })] },
    /deployment flyball\/flyball: etcd belongs to another installation.*--set etcd\.prefix=\/NAME\//,
  ],
  [
    'etcd-forgets',
    {
      statefulSets: [
        {
          metadata: ETCD.metadata,
          spec: { template: { spec: { containers: [], volumes: [{ name: 'data', emptyDir: {} }] } } },
        },
      ],
    },
    /emptyDir/,
  ],
  [
    'clock-off',
    {
      nodeLeases: [
        {
          metadata: { name: 'node0', managedFields: [{ time: '2026-01-01T00:00:00Z' }] },
          spec: { renewTime: '2026-01-01T00:05:00.000000Z' },
        },
      ],
    },
    /node node0: the node's clock is 300 s ahead/,
  ],
  ['crd-missing', { definitions: HEALTHY.definitions.slice(0, 1) }, /clusterratelimitpolicies\.flyball\.dev/],
  ['crd-old', { definitions: OLD_DEFINITIONS }, /lacks spec\.failureMode/],
  ['crd-old', { definitions: definitionsWithout('lastConfirmedTime') }, /lacks status\.lastConfirmedTime/],
  [
    'field-dropped',
    policies(
      policyOf(
        'review',
        { selector: SELECTOR, limits: [limitOf('calls', 600)] },
        {
          metadata: {
            name: 'review',
            namespace: 'agents',
            generation: 1,
            annotations: {
              'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify({
                spec: { limits: [{ name: 'calls', rates: [{ limit: 600, windoww: '1m' }] }] },
              }),
            },
          },
        },
      ),
    ),
    /spec\.limits\[0\]\.rates\[0\]\.windoww.*rename the field to window/,
  ],
  ['webhook-missing', { webhookConfigurations: [] }, /new pods get no sidecar/],
  [
    'webhook-unreachable',
    { endpointSlices: [] },
    /webhook's Service flyball\/flyball has no ready endpoints/,
  ],
  [
    'webhook-distrusted',
    { replicas: [replicaOf({ store: 'well', distrust: 'SELF_SIGNED_CERT_IN_CHAIN' })] },
    /SELF_SIGNED.*kubectl delete pod flyball-operator -n flyball/,
  ],
  [
    'certificate-ends',
    { replicas: [replicaOf({ store: 'well', endsMs: NOW_MS + 3_600_000 })] },
    /2026-01-01T01:00/,
  ],
  [
    'pods-not-restarted',
    { pods: [OPERATOR, ETCD, barePod()] },
    /deployment\/review in agents.*kubectl rollout restart deployment\/review -n agents/,
  ],
  [
    'pods-skipped',
    { pods: [OPERATOR, ETCD, barePod({ hostNetwork: true })] },
    /cannot inject a sidecar into 1 pod: with hostNetwork/,
  ],
  [
    'agents-opted-out',
    { pods: [OPERATOR, ETCD, optedOut({ env: [{ name: 'OPENAI_API_KEY' }] })] },
    /deployment\/review in agents: .*1 pod with a provider's environment variable.*kubectl patch deployment\/review.*"enabled"/,
  ],
  [
    'pods-opted-out',
    { pods: [OPERATOR, ETCD, optedOut({ envFrom: [{ secretRef: { name: 'keys' } }] })] },
    /deployment\/review in agents: .*1 pod whose envFrom may contain/,
  ],
  [
    'status-unconfirmed',
    policies(confirmed('2025-12-31T23:58:59Z'), confirmed('2025-12-31T23:55:00Z')),
    /last confirmed 5 ?m.* ago, and confirmation is overdue for 1 more.*kubectl logs/,
  ],
  [
    'calls-ungoverned',
    {
      pods: [
        ...[OPERATOR, ETCD],
        {
          ...AGENT,
          metadata: { ...AGENT.metadata, annotations: { 'flyball.dev/ungoverned': 'a proxy is unknown' } },
        },
      ],
    },
    /calls from 1 pod bypass the sidecar: a proxy is unknown.*kubectl edit deployment\/review/,
  ],
  [
    'quota-without-room',
    { resourceQuotas: [{ metadata: BOUNDS, spec: { hard: { memory: '64Mi' } } }], deployments: WITH_PLANNED },
    /resourcequota agents\/bounds: including sidecars, the pods need 256Mi of memory, but the quota allows 64Mi/,
  ],
  [
    'limit-range-without-room',
    {
      limitRanges: [{ metadata: BOUNDS, spec: { limits: [{ type: 'Container', max: { memory: '64Mi' } }] } }],
      deployments: WITH_PLANNED,
    },
    /limitrange agents\/bounds: .* too little for the sidecar of deployment\/next.*kubectl patch limitrange/,
  ],
  [
    'image-not-pulled',
    {
      pods: [
        ...[OPERATOR, ETCD],
        agentPod({
          sidecar: { ready: false, image: 'x:2', state: { waiting: { reason: 'ImagePullBackOff' } } },
        }),
      ],
    },
    /cannot pull the image x:2 \(ImagePullBackOff\)/,
  ],
  [
    'image-not-pulled',
    {
      pods: [
        ...[OPERATOR, ETCD],
        agentPod({
          sidecar: { ready: false, image: 'x:2', state: { waiting: { reason: 'RegistryUnavailable' } } },
        }),
      ],
    },
    /cannot pull the image x:2 \(RegistryUnavailable\)/,
  ],
  [
    'sidecar-out-of-memory',
    {
      pods: [
        OPERATOR,
        ETCD,
        agentPod({ sidecar: { lastState: { terminated: { reason: 'OOMKilled', exitCode: 137 } } } }),
      ],
    },
    /sidecar\.memoryLimit/,
  ],
  [
    'webhook-fails-open',
    { webhookConfigurations: [webhooksOf('flyball', 'Ignore')] },
    /helm upgrade flyball .* --set webhook.failurePolicy=Fail$/,
  ],
  [
    'sidecar-not-ready',
    { pods: [OPERATOR, ETCD, agentPod({ sidecar: { ready: false } })] },
    /kubectl logs review-5d8f-x/,
  ],
  [
    'sidecar-not-connected',
    { pods: [OPERATOR, ETCD, AGENT, { ...AGENT, metadata: { ...AGENT.metadata, name: 'review-5d8f-y' } }] },
    /deployment\/review in agents: the sidecars of 1 pod are not connected to an operator.*kubectl logs review-5d8f-y/,
  ],
  [
    'sidecar-missing',
    { replicas: [missing(3_600_000), missing(600_000)] },
    /sidecar agents\/lost: the sidecar was last seen 10 min ago.*kubectl flyball forget agents\/lost$/,
  ],
  [
    'sidecar-outdated',
    { pods: [OPERATOR, ETCD, agentPod({ image: 'flyball.dev/flyball:0.0.9' })] },
    /kubectl flyball upgrade -n agents/,
  ],
  [
    'policy-not-accepted',
    policies(
      policyOf(
        'review',
        { limits: [limitOf('calls', 600)] },
        {
          status: { conditions: [{ type: 'Accepted', status: 'False', message: 'no such time zone' }] },
        },
      ),
    ),
    /no such time zone/,
  ],
  [
    'policy-selects-nothing',
    policies(
      policyOf('review', { selector: { matchLabels: { app: 'reveiw' } }, limits: [limitOf('calls', 600)] }),
    ),
    /app=reveiw, but some have app=review\. .*-p '\{"spec":\{"selector":\{"matchLabels":\{"app":"review"\}\}\}\}'/,
  ],
  [
    'policy-selects-nothing',
    policies(
      policyOf('review', { selector: { matchLabels: { apps: 'review' } }, limits: [limitOf('calls', 600)] }),
    ),
    /\{"apps":null,"app":"review"\}/,
  ],
  [
    'policy-part-without-effect',
    policies({
      ...policyOf('review', { selector: SELECTOR }),
      metadata: { name: 'review', namespace: 'agents', generation: 2 },
      status: {
        lastConfirmedTime: new Date(NOW_MS).toISOString(),
        conditions: [
          { type: 'Warning', status: 'True', observedGeneration: 2, message: 'spec.a has "boat"' },
        ],
      },
    }),
    /agents\/review: spec\.a has "boat".*kubectl edit/,
  ],
  [
    'limit-per-caller-only',
    policies(policyOf('review', { selector: SELECTOR, limits: [limitOf('calls', 600, { per: ['user'] })] })),
    /N user or session names/,
  ],
  [
    'tools-not-covered',
    policies(policyOf('review', { selector: SELECTOR, allowedTools: ['search'] })),
    /agents\/review: spec\.allowedTools also applies to tools inside the agent.*governAgentTools: Named to exempt.*docs\/explanation\/tool-rules\.md/,
  ],
  [
    'tools-not-covered',
    policies(policyOf('review', { selector: SELECTOR, longRunning: [{ tools: ['report'] }] })),
    /spec\.longRunning has no effect: none.*flyball\.dev\/upstreams/,
  ],
  [
    'tools-not-covered',
    policies(
      policyOf('review', {
        selector: SELECTOR,
        limits: [limitOf('calls', 600, { match: { upstreams: ['opneai'] } })],
      }),
    ),
    /match\.upstreams contains "opneai".*did you mean "openai"/,
  ],
  [
    'tools-not-covered',
    {
      ...policies(policyOf('review', { selector: SELECTOR, longRunning: [{ tools: ['report'] }] })),
      pods: [
        ...[OPERATOR, ETCD],
        {
          ...AGENT,
          metadata: {
            ...AGENT.metadata,
            annotations: { 'flyball.dev/upstreams': 'openai=http://llm:80/v1' },
          },
        },
      ],
    },
    /spec\.longRunning has no effect/,
  ],
];

function lines(cluster: ClusterSnapshot): string[] {
  return diagnose(cluster).map(
    ({ check, where, problem, note, fix }) => `${check} ${where}: ${problem}. ${note ?? ''}. ${fix}`,
  );
}

describe('the doctor', () => {
  it('reports nothing for a healthy cluster', () => {
    expect(lines(HEALTHY)).toEqual([]);
  });

  it.each(MISTAKES)('reports only %s', (check, change, says) => {
    const found = diagnose({ ...HEALTHY, ...change });
    expect([...new Set(found.map((each) => each.check))]).toEqual([check]);
    expect(lines({ ...HEALTHY, ...change })[0]).toMatch(says);
  });

  it('reports that Flyball is not installed and how to install it', () => {
    const empty = Object.fromEntries(
      Object.keys(HEALTHY).map((key) => [key, []]),
    ) as unknown as ClusterSnapshot;
    const found = lines({ ...empty, wallMs: NOW_MS, definitions: HEALTHY.definitions });
    expect(found).toEqual([expect.stringMatching(/^not-installed cluster: .*helm install flyball/)]);
  });

  it('leaves CRD creation to helm before installation, because helm does not adopt existing CRDs', () => {
    const found = diagnose({ ...HEALTHY, deployments: [], definitions: [] });
    const fixes = found.flatMap(({ check, fix }) => (check === 'crd-missing' ? [fix] : []));
    expect(fixes).toEqual([INSTALL, INSTALL]);
  });

  it.each<[string, string, Partial<ClusterSnapshot>]>([
    ['sidecar-not-ready', 'agents', { pods: [OPERATOR, ETCD, agentPod({ sidecar: { ready: false } })] }],
    ['sidecar-not-ready', 'flyball', { pods: [OPERATOR, ETCD, agentPod({ sidecar: { ready: false } })] }],
    ['pods-not-restarted', 'flyball', { pods: [OPERATOR, ETCD, barePod()] }],
    ['etcd-unwell', 'flyball', { replicas: [replicaOf({ store: 'silent' })] }],
  ])('for %s, suggests that a NetworkPolicy in namespace %s may be the cause', (check, namespace, change) => {
    const networkPolicies = [{ metadata: { name: 'deny', namespace } }];
    expect(lines({ ...HEALTHY, networkPolicies })).toEqual([]);
    expect(lines({ ...HEALTHY, ...change }).join()).not.toContain('NetworkPolicy');
    expect(lines({ ...HEALTHY, ...change, networkPolicies })).toEqual([
      expect.stringMatching(
        new RegExp(`^${check} .*a NetworkPolicy in ${namespace} may be blocking traffic: docs`),
      ),
    ]);
  });

  const secondsAgo = (seconds: number): string => new Date(NOW_MS - seconds * 1_000).toISOString();
  const runningFor = (seconds: number) => ({ state: { running: { startedAt: secondsAgo(seconds) } } });
  const waitingFor = (reason: string) => ({ ready: false, state: { waiting: { reason } } });
  const FINISHED = { containerStatuses: [{ name: 'agent', state: { terminated: { exitCode: 0 } } }] };

  it.each<[string, AgentChange['sidecar'], object, string[]]>([
    ['is being created', waitingFor('PodInitializing'), { startTime: secondsAgo(60) }, []],
    [
      'is stuck being created',
      waitingFor('PodInitializing'),
      { startTime: secondsAgo(600) },
      ['sidecar-not-ready'],
    ],
    [
      'cannot be created',
      waitingFor('CreateContainerConfigError'),
      { startTime: secondsAgo(1) },
      ['sidecar-not-ready'],
    ],
    ['has just started', { ready: false, ...runningFor(5) }, {}, []],
    ['has just become ready', runningFor(5), {}, []],
    [
      'has just been restarted',
      { ready: false, restartCount: 1, ...runningFor(5) },
      {},
      ['sidecar-not-ready'],
    ],
    ['has had time to connect', runningFor(60), {}, ['sidecar-not-connected']],
    ['exits after its agent', runningFor(60), FINISHED, []],
  ])('reports the correct findings for a disconnected Job sidecar that %s', (_what, sidecar = {}, status, checks) => {
    const pod = agentPod({ sidecar });
    const job = {
      metadata: { ...pod.metadata, name: 'job' },
      spec: { ...pod.spec, restartPolicy: 'Never' },
      status: { ...pod.status, ...status },
    };
    expect(diagnose({ ...HEALTHY, pods: [...HEALTHY.pods, job] }).map(({ check }) => check)).toEqual(checks);
  });

  it('reports why a sandbox cannot reach the control plane, and omits follow-on findings', () => {
    const pod = agentPod({ labels: SANDBOX_LABELS, sidecar: { ready: false } });
    const sandbox = {
      ...pod,
      metadata: { ...pod.metadata, name: 'new' },
      spec: { ...pod.spec, ...SANDBOX_DNS },
    };
    const found = diagnose({ ...HEALTHY, pods: [OPERATOR, ETCD, sandbox], networkPolicies: [SANDBOX] });
    expect(found).toMatchObject([
      { check: 'control-plane-hidden', fix: expect.stringContaining('dnsPolicy: ClusterFirst') },
      { check: 'control-plane-hidden', fix: expect.stringMatching(/15590.*"port":53.*kubectl apply -f -$/) },
      { check: 'sidecar-not-ready', cause: 'control-plane-hidden' },
    ]);
  });

  it('does not blame a NetworkPolicy when the sidecar is connected, since the network plugin may not enforce it', () => {
    const pods = [OPERATOR, ETCD, agentPod({ labels: SANDBOX_LABELS })];
    expect(lines({ ...HEALTHY, pods, networkPolicies: [SANDBOX] })).toEqual([]);
  });

  it('does not report sidecars that may be connected to an unresponsive replica', () => {
    const [replica] = HEALTHY.replicas;
    const control = {
      ...replica?.control,
      sidecars: [],
      replicas: [{ name: 'flyball-operator' }, { name: 'b' }],
    };
    const replicas = [{ ...replica, control }] as unknown as ClusterSnapshot['replicas'];
    expect(lines({ ...HEALTHY, replicas })).toEqual([]);
  });

  it('offers to uninstall the newer of two installations, regardless of their names', () => {
    const since = (namespace: string, creationTimestamp: string) => {
      const operator = operatorOf(namespace);
      return { ...operator, metadata: { ...operator.metadata, creationTimestamp } };
    };
    const deployments = [since('a-trial', '2026-01-01T00:00:00Z'), since('flyball', '2025-01-01T00:00:00Z')];
    const webhookConfigurations = [webhooksOf('a-trial'), webhooksOf('flyball')];
    const [first] = diagnose({ ...HEALTHY, deployments, webhookConfigurations });
    expect(first).toMatchObject({ check: 'installed-twice', fix: 'helm uninstall flyball -n a-trial' });
  });

  it.each([
    ['cannot be pulled', { state: { waiting: { reason: 'ImagePullBackOff' } } }, ['image-not-pulled']],
    ['does not start', {}, []],
  ])('does not offer a sidecar upgrade when the new operator image %s', (_, status, checks) => {
    const image = 'flyball.dev/flyball:typo';
    const started = { name: 'operator', image, imageID: '', restartCount: 0, ready: false, ...status };
    const next: PodResource = {
      metadata: { ...OPERATOR.metadata, name: 'flyball-next' },
      spec: { containers: [{ name: 'operator', image }] },
      status: { phase: 'Pending', containerStatuses: [started] },
    };
    const deployments = [operatorOf('flyball', 2, { FLYBALL_SIDECAR_IMAGE: image })];
    const found = diagnose({ ...HEALTHY, deployments, pods: [...HEALTHY.pods, next] });
    expect(found.map(({ check }) => check)).toEqual(checks);
  });

  it('runs only the hub checks in a cluster that has only a hub', () => {
    const empty = {
      ...HEALTHY,
      pods: [],
      policies: [],
      definitions: [],
      webhookConfigurations: [],
      replicas: [],
    };
    expect(lines({ ...empty, deployments: [hubOf(1)] })).toEqual([]);
    expect(lines({ ...empty, deployments: [hubOf(0)] })).toEqual([expect.stringMatching(/^hub-not-ready/)]);
  });

  it("ignores a Deployment that merely has the operator's labels", () => {
    const deployments = [operatorOf('agents'), ...HEALTHY.deployments];
    expect(lines({ ...HEALTHY, deployments })).toEqual([]);
  });

  it.each([
    [{ 'flyball.dev/injection': 'enabled' }, 'flyball.dev/injection- flyball.dev/inject=enabled'],
    [{ 'flyball.dev/inject': 'yes' }, '--overwrite flyball.dev/inject=enabled'],
  ])('reports a misspelled label: %j', (labels, fix) => {
    const found = lines({ ...HEALTHY, ...namespaceWith(labels) });
    expect(found).toContainEqual(expect.stringMatching(/^label-misspelt namespace agents/));
    expect(found.join()).toContain(`kubectl label namespace agents ${fix}`);
  });

  it('ignores unrelated labels', () => {
    const labels = {
      'flyball.dev/enforce': 'true',
      'istio-injection': 'enabled',
      'linkerd.io/inject': 'enabled',
    };
    expect(lines({ ...HEALTHY, ...namespaceWith(labels) })).toEqual([]);
  });

  it('reports an unlabelled namespace in which a policy selects pods', () => {
    expect(lines({ ...HEALTHY, ...namespaceWith({}), pods: [OPERATOR, ETCD, barePod()] })).toEqual([
      expect.stringMatching(
        /^namespace-not-labelled namespace agents: .*kubectl label namespace agents flyball\.dev\/inject=enabled && kubectl rollout restart deployment\/review -n agents$/,
      ),
    ]);
  });

  it('does not report a sidecar as missing if any replica saw it in the last minute', () => {
    expect(lines({ ...HEALTHY, replicas: [missing(600_000), missing(59_999)] })).toEqual([]);
    expect(lines({ ...HEALTHY, replicas: [missing(600_000), ...HEALTHY.replicas] })).toEqual([]);
  });

  it("uses the cluster's clock, not the local clock, to measure how long ago a status was confirmed", () => {
    const recent = policies(confirmed('2025-12-31T23:59:00Z'));
    expect(lines({ ...HEALTHY, ...recent, wallMs: NOW_MS + 600_000 })).toEqual([]);
  });

  it('reports an unknown upstream once, although the status names it too', () => {
    const message = 'spec.limits[0].match.upstreams contains "db", which matches no upstream';
    const status = { conditions: [{ type: 'Warning', status: 'True', message, observedGeneration: 1 }] };
    const limits = [limitOf('calls', 600, { match: { upstreams: ['db'] } })];
    const metadata = { name: 'review', namespace: 'agents', generation: 1 };
    const policy = { ...policyOf('review', { selector: SELECTOR, limits }), metadata, status };
    expect(diagnose({ ...HEALTHY, policies: [policy] })).toMatchObject([{ check: 'tools-not-covered' }]);
  });

  it('has a test case for every check', () => {
    const covered = new Set([
      ...MISTAKES.map(([check]) => check),
      ...['not-installed', 'label-misspelt', 'namespace-not-labelled', 'control-plane-hidden'],
      // This check is covered in template-checks.test.ts.
      'not-on-pod-template',
      // This check is covered in overload-check.test.ts.
      'operator-overloaded',
      // These checks are covered in bypass-checks.test.ts.
      ...[...BYPASS_CHECKS, ...GATEWAY_CHECKS].map(({ name }) => name),
    ]);
    expect(CHECKS.map(({ name }) => name).filter((name) => !covered.has(name))).toEqual([]);
  });
});
