// Each row is one fault in an otherwise healthy cluster: its check finds it, and no other check finds anything.

import { describe, expect, it } from 'vitest';
import { BYPASS_CHECKS } from '../../../cli/doctor/bypass-checks.ts';
import type { ClusterSnapshot } from '../../../cli/doctor/check.ts';
import { CHECKS, diagnose } from '../../../cli/doctor/checks.ts';
import { FENCE_CHECKS } from '../../../cli/doctor/fence-checks.ts';
import { GATEWAY_CHECKS } from '../../../cli/doctor/gateway-checks.ts';
import type { PodResource } from '../../../cli/doctor/resources.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import { AGENT, confirmed, ETCD, lines, missing, OPERATOR, policies } from './cluster-changes.ts';
import {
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

function unscheduled(pod: PodResource, message: string): PodResource {
  const conditions = [{ type: 'PodScheduled', status: 'False', message }];
  return { ...pod, status: { phase: 'Pending', conditions } };
}

function optedOut(container: Partial<PodResource['spec']['containers'][number]>): PodResource {
  const pod = barePod({ labels: { 'flyball.dev/inject': 'disabled' } });
  return { ...pod, spec: { containers: [{ name: 'agent', ...container }] } };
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

describe('the doctor', () => {
  it('reports nothing for a healthy cluster', () => {
    expect(lines(HEALTHY)).toEqual([]);
  });

  it.each(MISTAKES)('reports only %s', (check, change, says) => {
    const found = diagnose({ ...HEALTHY, ...change });
    expect([...new Set(found.map((each) => each.check))]).toEqual([check]);
    expect(lines({ ...HEALTHY, ...change })[0]).toMatch(says);
  });

  it('has a test case for every check', () => {
    const covered = new Set([
      ...MISTAKES.map(([check]) => check),
      // These checks are covered in checks.test.ts.
      ...['not-installed', 'label-misspelt', 'namespace-not-labelled', 'control-plane-hidden'],
      // This check is covered in template-checks.test.ts.
      'not-on-pod-template',
      // This check is covered in overload-check.test.ts.
      'operator-overloaded',
      // These checks are covered in the files of their names.
      ...[...BYPASS_CHECKS, ...FENCE_CHECKS, ...GATEWAY_CHECKS].map(({ name }) => name),
    ]);
    expect(CHECKS.map(({ name }) => name).filter((name) => !covered.has(name))).toEqual([]);
  });
});
