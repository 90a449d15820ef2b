// Workloads with Flyball's labels and annotations in right and wrong places. The doctor and the chart must agree on them.

import type { LabelSet } from '../../../core/policy/value/selector.ts';

type Keys = { readonly labels?: LabelSet; readonly annotations?: LabelSet };
type Places = {
  readonly own?: Keys & { ownerReferences?: (typeof OWNER)[] };
  readonly job?: Keys;
  readonly pod?: Keys;
};

const INJECT = 'flyball.dev/inject';
const CAPTURE = 'flyball.dev/capture';
const ANNOTATED = { annotations: { [INJECT]: 'true' } };
const LABELLED = { labels: { [INJECT]: 'enabled' } };
const OPTED_OUT = { annotations: { [INJECT]: 'false' } };
const OWNER = { apiVersion: 'batch/v1', kind: 'CronJob', name: 'a', uid: '1', controller: true };

/** The namespace `plain` has no label, and `agents` enables injection. `key` is the one to report. */
const CASES: readonly (readonly [kind: string, name: string, namespace: string, Places, key?: string])[] = [
  ['Deployment', 'annotated', 'plain', { own: ANNOTATED }, INJECT],
  ['StatefulSet', 'labelled', 'plain', { own: LABELLED }, INJECT],
  ['DaemonSet', 'opted-out', 'agents', { own: OPTED_OUT }, INJECT],
  ['Deployment', 'contradicted', 'plain', { own: LABELLED, pod: OPTED_OUT }, INJECT],
  ['Job', 'annotated', 'plain', { own: ANNOTATED }, INJECT],
  ['CronJob', 'labelled', 'plain', { own: LABELLED }, INJECT],
  ['CronJob', 'on-job-template', 'plain', { job: ANNOTATED }, INJECT],
  ['Deployment', 'captured', 'agents', { own: { annotations: { [CAPTURE]: 'all' } } }, CAPTURE],
  ['Deployment', 'unrelated', 'plain', { own: { annotations: { team: 'a' } } }],
  ['Deployment', 'right', 'plain', { pod: ANNOTATED }],
  ['CronJob', 'in-both-places', 'plain', { own: LABELLED, pod: ANNOTATED }],
  ['Deployment', 'like-its-namespace', 'agents', { own: ANNOTATED }],
  ['Job', 'owned', 'plain', { own: { ...ANNOTATED, ownerReferences: [OWNER] } }],
];

export const WORKLOADS = CASES.map(([kind, name, namespace, { own, job, pod }, key]) => {
  const isBatch = kind.endsWith('Job');
  const template = {
    metadata: { ...pod, labels: { app: name, ...pod?.labels } },
    spec: {
      containers: [{ name: 'agent', image: 'example.com/agent:1' }],
      restartPolicy: isBatch ? 'Never' : 'Always',
    },
  };
  const spec =
    kind === 'CronJob'
      ? { schedule: '@daily', jobTemplate: { metadata: { ...job }, spec: { template } } }
      : { template, ...(!isBatch && { selector: { matchLabels: { app: name } } }) };
  const apiVersion = isBatch ? 'batch/v1' : 'apps/v1';
  const resource = { apiVersion, kind, metadata: { name, namespace, ...own }, spec };
  return { where: `${kind.toLowerCase()}/${name} in ${namespace}`, key, resource };
});
