import { describe, expect, it } from 'vitest';
import { shardOf } from '../../../../core/lease/protocol/shard.ts';
import { conditionOf, type Resource } from '../../../../operator/kube/api/resource.ts';
import { readPolicyResource } from '../../../../operator/kube/policies/policy-resource.ts';
import {
  type ClusterView,
  type RunningPod,
  toPolicyStatus,
} from '../../../../operator/kube/status/policy-status.ts';
import { allow, INVALID, readPolicy } from '../sample-policies.ts';

/** A pod whose sidecar enforces revision 7. */
const pod = (name: string, changes: Partial<RunningPod> = {}): RunningPod => ({
  namespace: 'agents',
  name,
  uid: name,
  labels: { app: 'coder' },
  isInjected: true,
  isRunning: true,
  ungoverned: undefined,
  hasEnded: false,
  enforced: 7,
  ...changes,
});

/** A cluster in which every policy is active since revision 7. */
const viewOf = (...pods: readonly RunningPod[]): ClusterView => ({
  policies: [],
  pods: new Map([['agents', pods]]),
  namespaceLabels: new Map([['agents', { team: 'a' }]]),
  warningsOf: () => ({ names: [], expired: [] }),
  revisionOf: () => 7,
  ownerless: new Set(),
});

const AGENT = { selector: { matchLabels: { app: 'coder' } } };
const TWO = [pod('a'), pod('b')];
const unpublished: ClusterView = { ...viewOf(...TWO), revisionOf: () => undefined };
const ownerless: ClusterView = {
  ...viewOf(...TWO),
  ownerless: new Set([shardOf({ namespace: 'agents', policy: 'calls' })]),
};

const COMPANY_WIDE = allow(1, {
  limits: [{ name: 'all', unit: 'Requests', budget: { limit: 9, period: 'Month', scope: 'AllClusters' } }],
});
const SHARD = shardOf({ namespace: 'agents', policy: 'calls' });
const cutOff = (shard: number): ClusterView => ({
  ...viewOf(...TWO),
  hub: { url: 'https://hub:15590', problems: new Map([[shard, 'no response within 2 s']]) },
});
const ENFORCED = {
  conditions: ['True Valid', 'True Published', 'True Enforced', 'True Enforced'],
  message: /^2\/2 sidecars/,
};

type Told = {
  /** Status and reason of Accepted, Published, Enforced and Ready. */
  readonly conditions: readonly string[];
  /** The expected message of the Enforced condition. */
  readonly message: RegExp;
};

const CASES: readonly (readonly [string, Resource, ClusterView, Told])[] = [
  [
    'every sidecar has it',
    allow(1),
    viewOf(pod('a'), pod('b', { enforced: 9 })),
    {
      conditions: ['True Valid', 'True Published', 'True Enforced', 'True Enforced'],
      message: /^2\/2 sidecars at revision 7$/,
    },
  ],
  [
    'its shared limits have no owner',
    allow(1),
    ownerless,
    {
      conditions: ['True Valid', 'True Published', 'False OwnerMissing', 'False OwnerMissing'],
      message: /fallback allowances.*kubectl flyball doctor/,
    },
  ],
  [
    'its budget cannot be leased from the hub',
    COMPANY_WIDE,
    cutOff(SHARD),
    {
      conditions: ['True Valid', 'True Published', 'False HubUnreachable', 'False HubUnreachable'],
      message: /hub https:\/\/hub:15590: no response within 2 s.*spent the amount that it has leased/,
    },
  ],
  ['only another shard cannot lease from the hub', COMPANY_WIDE, cutOff(SHARD + 1), ENFORCED],
  ['the hub is unreachable but the policy does not need it', allow(1), cutOff(SHARD), ENFORCED],
  [
    'it needs a hub, and the cluster has none',
    COMPANY_WIDE,
    viewOf(...TWO),
    {
      conditions: ['True Valid', 'True Published', 'False HubMissing', 'False HubMissing'],
      message: /Set the chart value hub\.url/,
    },
  ],
  [
    'its limits need no owner, and there is none',
    allow(1, { limits: [{ name: 'calls', per: ['pod'], unit: 'Concurrency', max: 1 }] }),
    ownerless,
    {
      conditions: ['True Valid', 'True Published', 'True Enforced', 'True Enforced'],
      message: /^2\/2 sidecars/,
    },
  ],
  [
    'one sidecar has not received it yet',
    allow(1),
    viewOf(pod('a'), pod('b', { enforced: 6 })),
    {
      conditions: ['True Valid', 'True Published', 'False WaitingForSidecars', 'False WaitingForSidecars'],
      message: /^1\/2 .*waiting for agents\/b$/,
    },
  ],
  [
    'one sidecar cannot read it, and another could not before its upgrade',
    allow(1),
    viewOf(pod('a', { isOutdated: true }), pod('b', { enforced: 0, isOutdated: true })),
    {
      conditions: ['True Valid', 'True Published', 'False SidecarsOutdated', 'False SidecarsOutdated'],
      message: /too old to read all policies: agents\/b\. Run kubectl flyball upgrade/,
    },
  ],
  [
    'one sidecar has never connected',
    allow(1),
    viewOf(pod('a'), pod('b', { enforced: 0 })),
    {
      conditions: ['True Valid', 'True Published', 'False WaitingForSidecars', 'False WaitingForSidecars'],
      message: /waiting for agents\/b$/,
    },
  ],
  [
    'pods that it selects have no sidecar',
    allow(1, AGENT),
    viewOf(...[...'abcde'].map((name) => pod(name, { isInjected: name === 'a' }))),
    {
      conditions: ['True Valid', 'True Published', 'False PodsNotInjected', 'False PodsNotInjected'],
      message: /^4 of 5 pods have no sidecar: agents\/b, agents\/c, agents\/d, and 1 more\./,
    },
  ],
  [
    "a pod's calls bypass its sidecar",
    allow(1),
    viewOf(pod('a', { ungoverned: 'OPENAI_BASE_URL comes from a Secret' })),
    {
      conditions: ['True Valid', 'True Published', 'False UpstreamUnknown', 'False UpstreamUnknown'],
      message: /^1 of 1 pods: agents\/a: OPENAI_BASE_URL comes from a Secret$/,
    },
  ],
  [
    'a pod reports more text than fits in a status',
    allow(1),
    viewOf(pod('a', { ungoverned: `a\u001b${'\u20ac'.repeat(40_000)}` })),
    {
      conditions: ['True Valid', 'True Published', 'False UpstreamUnknown', 'False UpstreamUnknown'],
      message: /^1 of 1 pods: agents\/a: a\u20ac{8000,8200}…$/,
    },
  ],
  [
    'no selected pods are running',
    allow(1, { selector: { matchLabels: { app: 'other' } } }),
    viewOf(...TWO),
    {
      conditions: ['True Valid', 'True Published', 'Unknown NoPods', 'True NoPods'],
      message: /no running pod/,
    },
  ],
  [
    'only pods without a sidecar run, and it has no selector',
    allow(1),
    viewOf(pod('a', { isInjected: false })),
    {
      conditions: ['True Valid', 'True Published', 'False PodsNotInjected', 'False PodsNotInjected'],
      message:
        /no pod has a sidecar in the namespace agents.*spec\.template\.metadata.*on the Deployment itself/,
    },
  ],
  [
    'it is in Shadow mode',
    allow(1, { mode: 'Shadow' }),
    viewOf(...TWO),
    {
      conditions: ['True Valid', 'True Published', 'False Shadow', 'True Shadow'],
      message: /records denials but does not enforce them$/,
    },
  ],
  [
    'the policy has not been published yet',
    allow(1),
    unpublished,
    {
      conditions: ['True Valid', 'False Pending', 'Unknown NotPublished', 'False Pending'],
      message: /not been published/,
    },
  ],
  [
    'an expression is invalid',
    INVALID,
    unpublished,
    {
      conditions: [
        'False InvalidExpression',
        'False NotAccepted',
        'False NotAccepted',
        'False InvalidExpression',
      ],
      message: /^spec\.limits\[0\]\.match\.when = "user == 5": is invalid/,
    },
  ],
  [
    'a field is invalid',
    allow(-1),
    unpublished,
    {
      conditions: ['False InvalidSpec', 'False NotAccepted', 'False NotAccepted', 'False InvalidSpec'],
      message: /^spec\.limits\[0\]\.rates\[0\]\.limit = -1: must be/,
    },
  ],
];

const NOW_MS = Date.parse('2026-03-04T05:06:07.890Z');
const statusOf = (body: Resource, view: ClusterView, before: Resource = {}, generation = 1) =>
  toPolicyStatus(readPolicy(body, before, generation), view, NOW_MS);

describe('the status of a policy', () => {
  it.each(CASES)('when %s', (_when, body, view, told) => {
    const status = statusOf(body, view);
    expect(status.conditions.map((each) => `${each.status} ${each.reason}`)).toEqual(told.conditions);
    expect(conditionOf(status, 'Enforced').message).toMatch(told.message);
    expect(status.conditions.map(({ message }) => message)).not.toContain('');
  });

  it("updates a condition's transition time only when its status changes", () => {
    const first = statusOf(allow(1), viewOf(pod('a'), pod('b', { enforced: 0 })));
    const since = (status: Resource): unknown => conditionOf(status, 'Enforced').lastTransitionTime;
    expect(since(first)).toBe('2026-03-04T05:06:07Z');
    const old = {
      ...first,
      conditions: first.conditions.map((each) => ({ ...each, lastTransitionTime: '2025-01-01T00:00:00Z' })),
    };
    const bare = viewOf(pod('a', { isInjected: false }));
    expect(since(statusOf(allow(1, AGENT), bare, old))).toBe('2025-01-01T00:00:00Z');
    expect(since(statusOf(allow(1), viewOf(...TWO), old))).toBe('2026-03-04T05:06:07Z');
  });

  it('counts no enforcing sidecars before the policy is published', () => {
    expect(statusOf(allow(1), unpublished).targets).toEqual({ pods: 2, injected: 2, enforcing: 0 });
    expect(statusOf(allow(1), viewOf(...TWO)).targets).toEqual({ pods: 2, injected: 2, enforcing: 2 });
  });

  it('reflects the latest generation', () => {
    const status = statusOf(allow(1), viewOf(...TWO), {}, 3);
    expect(status.observedGeneration).toBe(3);
    expect(status.conditions.map(({ observedGeneration }) => observedGeneration)).toEqual([3, 3, 3, 3]);
  });

  it('keeps its activation revision when another replica takes over', () => {
    const told = { observedGeneration: 2, revision: 4 };
    expect(statusOf(allow(1), viewOf(), told, 2).revision).toBe(4);
    expect(statusOf(allow(1), viewOf(), told, 3).revision).toBe(7);
    expect(statusOf(allow(1), viewOf(), { observedGeneration: 2, revision: 9 }, 2).revision).toBe(7);
    expect(statusOf(allow(1), unpublished, told, 2).revision).toBeUndefined();
  });

  it('counts only pods in namespaces that a cluster policy selects', () => {
    const metadata = { name: 'all', uid: 'uid-2', generation: 1 };
    const body = allow(1, { namespaceSelector: { matchLabels: { team: 'a' } } });
    const pods = new Map([
      ['agents', TWO],
      ['others', [pod('c', { namespace: 'others' })]],
    ]);
    const policy = readPolicyResource('ClusterRateLimitPolicy', { metadata, ...body });
    expect(toPolicyStatus(policy, { ...viewOf(...TWO), pods }, NOW_MS).targets.pods).toBe(2);
  });
});

it.each([
  [
    { names: ['a', 'b'], expired: ['c'] },
    { status: 'True', reason: 'UnmatchedName', message: 'a; b; c' },
  ],
  [
    { names: [], expired: ['c'] },
    { status: 'True', reason: 'Expired', message: 'c' },
  ],
])('sets the Warning condition and stays ready when the warnings are %j', (found, expected) => {
  const status = toPolicyStatus(readPolicy(allow(1)), { ...viewOf(...TWO), warningsOf: () => found }, 0);
  expect(conditionOf(status, 'Warning')).toMatchObject(expected);
  expect(conditionOf(status, 'Ready').status).toBe('True');
});
