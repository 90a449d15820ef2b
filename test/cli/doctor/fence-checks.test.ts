// The doctor's findings for a fenced namespace. The status of policies uses the same gaps.

import { expect, it } from 'vitest';
import type { ClusterSnapshot } from '../../../cli/doctor/check.ts';
import { runChecks } from '../../../cli/doctor/checks.ts';
import { FENCE_CHECKS } from '../../../cli/doctor/fence-checks.ts';
import { decide } from '../../../cli/doctor/injection-checks.ts';
import { agentPod, barePod, HEALTHY, operatorOf, replicaOf } from './healthy-cluster.ts';

const DATABASE = { podSelector: { matchLabels: { app: 'postgres' } } };
const CACHE = { podSelector: { matchLabels: { app: 'redis' } } };
const RULES = [{ to: [DATABASE, CACHE], ports: [{ port: 5432 }, { port: 6379 }] }];

const policyOf = (name: string, egress: readonly object[], podSelector = {}, policyTypes = ['Egress']) => ({
  metadata: { name, namespace: 'agents' },
  spec: { podSelector, policyTypes, egress },
});

const FENCE = policyOf('flyball-fence', RULES);
const OPERATOR = operatorOf('flyball', 2, { FLYBALL_FENCES: JSON.stringify({ agents: RULES }) });
const RELAY = {
  ...OPERATOR,
  metadata: { name: 'flyball-relay', namespace: 'agents' },
  status: { readyReplicas: 1 },
};
const SIDECAR = {
  name: 'flyball',
  restartPolicy: 'Always',
  env: [{ name: 'FLYBALL_RELAY', value: 'https://relay' }],
};

const FENCED: ClusterSnapshot = {
  ...HEALTHY,
  deployments: [OPERATOR, RELAY],
  networkPolicies: [FENCE],
  pods: [{ ...agentPod(), spec: { ...agentPod().spec, initContainers: [SIDECAR] } }],
};

const beside = (...other: Parameters<typeof policyOf>) => ({ networkPolicies: [FENCE, policyOf(...other)] });
const lines = (change: Partial<ClusterSnapshot>) =>
  runChecks(FENCE_CHECKS, { ...FENCED, ...change }).map(
    ({ where, problem, fix }) => `${where}: ${problem}. ${fix}`,
  );

it.each<[string, Partial<ClusterSnapshot>]>([
  ['only the fence', {}],
  ['no fence at all', HEALTHY],
  ['a policy that denies everything', beside('nothing', [])],
  ['a policy for other pods', beside('db', [{}], DATABASE.podSelector)],
  ['a policy whose egress rules are not in force', beside('in', [{}], {}, ['Ingress'])],
  [
    'a policy within the listed exceptions',
    beside('db', [{ to: [DATABASE], ports: [{ port: 5432, protocol: 'TCP' }] }]),
  ],
])('%s is no fault', (_, change) => {
  expect(lines(change)).toEqual([]);
});

it.each([
  [{}],
  [{ ports: [{ port: 5432 }] }],
  [{ to: [DATABASE] }],
  [{ to: [DATABASE], ports: [{ port: 5432, protocol: 'UDP' }] }],
  [{ to: [DATABASE], ports: [{ port: 5432, endPort: 6000 }] }],
  [{ to: [{ ...DATABASE, namespaceSelector: {} }], ports: [{ port: 5432 }] }],
])("the rule %j widens the fence, in another policy or in the fence's own", (rule) => {
  expect(lines(beside('more', [rule]))).toEqual([
    expect.stringMatching(/NetworkPolicy more allows.*fences.agents.egress/),
  ]);
  expect(lines({ networkPolicies: [policyOf('flyball-fence', [...RULES, rule])] })).toEqual([
    expect.stringMatching(/values have just changed.*helm upgrade/),
  ]);
});

it('a pod from before the fence would get a sidecar now, although nothing opts it in', () => {
  const unlabelled = { ...FENCED, namespaces: [] };
  expect(decide(unlabelled, barePod()).kind).toBe('injected');
  expect(decide({ ...unlabelled, deployments: HEALTHY.deployments }, barePod()).kind).toBe('skipped');
});

it.each<[Partial<ClusterSnapshot>, RegExp]>([
  [{ networkPolicies: [] }, /flyball-fence is missing.*helm upgrade flyball /],
  [{ pods: [agentPod()] }, /started before the fence.*kubectl rollout restart deployment\/review -n agents$/],
  [
    { pods: [{ ...agentPod(), metadata: { name: 'alone', namespace: 'agents' } }] },
    /^pod\/alone in agents: .*create it again from its manifest$/,
  ],
  [{ deployments: HEALTHY.deployments }, /the fence was removed.*kubectl rollout restart/],
  [
    { replicas: [replicaOf({ store: 'well', traffic: { changedAtMs: 1, isFenceOpen: true } })] },
    /^deployment\/review in agents: .*a port that the fence forbids. turn on NetworkPolicy enforcement/,
  ],
  [
    { deployments: [OPERATOR, { ...RELAY, status: {} }] },
    /^deployment agents\/flyball-relay: no replica is ready/,
  ],
])('finding %# names its cause and its fix', (change, says) => {
  expect(lines(change)).toEqual([expect.stringMatching(says)]);
});
