// What `kubectl flyball uninstall` does with each kind of workload and installation.

import { expect, it } from 'vitest';
import {
  type Controller,
  planRemoval,
  type RemovalSurvey,
} from '../../../../cli/kube/uninstall/removal-plan.ts';
import { agentPod, barePod, operatorOf, webhooksOf } from '../../doctor/healthy-cluster.ts';

const EMPTY: RemovalSurvey = {
  namespaces: [],
  pods: [],
  controllers: [],
  webhookConfigurations: [],
  bindings: [],
  networkPolicies: [],
  policies: [],
};
const TEMPLATE = { spec: { containers: [] } };

/** How the workload is restarted, or why it is not. `spec` is undefined for a kind that is not read. */
function fateOf(kind: string | undefined, spec?: Partial<Controller['spec']>): string | undefined {
  const owner =
    kind === 'Deployment'
      ? { kind: 'ReplicaSet', name: 'review-5d8f' }
      : { kind: kind ?? '', name: 'review' };
  const ownerReferences = kind === undefined ? [] : [{ ...owner, controller: true }];
  const pod = agentPod();
  const metadata = { name: 'review', namespace: 'agents' };
  const { restarts, kept } = planRemoval({
    ...EMPTY,
    pods: [{ ...pod, metadata: { ...pod.metadata, ownerReferences } }],
    controllers:
      spec === undefined ? [] : [{ kind: kind ?? '', metadata, spec: { template: TEMPLATE, ...spec } }],
  });
  return restarts[0]?.way ?? kept[0]?.why;
}

it.each<[string | undefined, Partial<Controller['spec']> | undefined, string]>([
  ['Deployment', {}, 'rollout'],
  ['StatefulSet', { updateStrategy: { rollingUpdate: { partition: 0 } } }, 'rollout'],
  ['DaemonSet', {}, 'rollout'],
  ['ReplicaSet', {}, 'delete'],
  ['ReplicationController', {}, 'delete'],
  ['Deployment', { paused: true }, 'paused'],
  ['StatefulSet', { updateStrategy: { rollingUpdate: { partition: 1 } } }, 'updateStrategy'],
  ['DaemonSet', { updateStrategy: { type: 'OnDelete' } }, 'updateStrategy'],
  [
    'Deployment',
    { template: { spec: { containers: [], initContainers: [{ name: 'flyball' }] } } },
    'part of its pod template',
  ],
  ['Job', undefined, 'would lose its progress'],
  ['Workflow', undefined, 'controller is not supported'],
  [undefined, undefined, 'no controller would recreate the pod'],
])('for a pod owned by a %s with spec %j, plans: %s', (kind, spec, fate) => {
  expect(fateOf(kind, spec)).toContain(fate);
});

it.each([
  [{ annotations: { 'flyball.dev/provider-keys': 'openai=llm' } }, {}, 'flyball.dev/provider-keys'],
  [{ annotations: { 'flyball.dev/upstreams': 'mail=http://mail' } }, {}, 'flyball.dev/upstreams'],
  [{}, { ownerReferences: [{ kind: 'Rollout', name: 'review', controller: true }] }, 'restart it manually'],
])(
  'lists a workload without restarting it if a restart would break it: %j %j',
  (ofPod, ofController, why) => {
    const pod = agentPod();
    const ownerReferences = [{ kind: 'ReplicaSet', name: 'review', controller: true }];
    const metadata = { name: 'review', namespace: 'agents', ...ofController };
    const plan = planRemoval({
      ...EMPTY,
      pods: [{ ...pod, metadata: { ...pod.metadata, labels: {}, ownerReferences, ...ofPod } }],
      controllers: [{ kind: 'ReplicaSet', metadata, spec: { template: TEMPLATE } }],
    });
    expect(plan).toMatchObject({ restarts: [], kept: [{ why: expect.stringContaining(why) }] });
  },
);

it.each([
  ['enabled', 'disabled'],
  ['true', 'false'],
])(
  'removes the label %s, but ignores the label %s, pods without a sidecar and third-party webhooks',
  (on, off) => {
    const labelled = (name: string, inject: string) => ({
      metadata: { name, labels: { 'flyball.dev/inject': inject } },
    });
    const other = { metadata: { name: 'mesh' }, webhooks: [{ name: 'mesh.example.com', clientConfig: {} }] };
    const plan = planRemoval({
      ...EMPTY,
      pods: [barePod()],
      webhookConfigurations: [other, webhooksOf('flyball')],
      namespaces: [labelled('agents', on), labelled('shop', off)],
    });
    expect(plan).toMatchObject({ restarts: [], kept: [], webhookConfigurations: ['flyball'] });
    expect(plan.namespaces).toEqual([{ name: 'agents', labels: ['flyball.dev/inject'] }]);
  },
);

it('lifts each fence and turns off the admission policies, but leaves those of others', () => {
  const named = (name: string, more = {}) => ({ metadata: { name, ...more } });
  const plan = planRemoval({
    ...EMPTY,
    bindings: [named('mesh'), named('limits-fence', { labels: { 'app.kubernetes.io/name': 'flyball' } })],
    networkPolicies: [named('deny', { namespace: 'shop' }), named('flyball-fence', { namespace: 'agents' })],
  });
  expect(plan).toMatchObject({ bindings: ['limits-fence'], fences: ['agents'] });
});

function installed(namespace: string, annotations = {}, labels = {}): Controller {
  const { metadata, spec } = operatorOf(namespace);
  return {
    kind: 'Deployment',
    spec,
    metadata: { ...metadata, annotations, labels: { ...metadata.labels, ...labels } },
  };
}

it('runs helm uninstall only for a release managed solely by helm, and never when there are two installations', () => {
  const releaseOf = (...controllers: Controller[]) => planRemoval({ ...EMPTY, controllers }).installation;
  const ofHelm = { 'meta.helm.sh/release-name': 'limits' };
  expect(releaseOf(installed('governance', ofHelm))).toEqual({ namespace: 'governance', release: 'limits' });
  expect(releaseOf(installed('a'))).toEqual({ namespace: 'a', release: undefined });
  expect(
    releaseOf(installed('a', ofHelm, { 'helm.toolkit.fluxcd.io/name': 'limits' }))?.release,
  ).toBeUndefined();
  expect(() => releaseOf(installed('a', ofHelm), installed('b', ofHelm))).toThrow('twice');
});
