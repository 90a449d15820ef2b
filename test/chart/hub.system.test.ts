// The chart as a hub, without a cluster. e2e/faults/hub.test.ts installs it.

import { expect, it } from 'vitest';
import { control } from '../../cli/control/control.ts';
import type { Rule } from './alert-rules.ts';
import { find, render } from './chart.ts';

const HUB = ['hub.clusters={eu,us}', 'hub.tlsSecret=hub', 'hub.policies=kind: ClusterRateLimitPolicy'];
const EVERYTHING = ['networkPolicy.enabled=true', 'monitoring.podMonitors=true', 'monitoring.alerts=true'];

it('a hub has no webhooks, CRDs or cluster-wide permissions, so it can share a cluster with a control plane', () => {
  const manifests = render(...HUB, ...EVERYTHING);
  expect(manifests.filter(({ metadata }) => metadata.namespace !== 'governance')).toEqual([]);
  expect(JSON.stringify(manifests)).not.toContain('"operator"]');
  expect(manifests.map(({ metadata }) => metadata.labels?.['app.kubernetes.io/component'])).not.toContain(
    'operator',
  );
});

it('the hub container has probes and uses only settings that `flyball control` accepts', () => {
  const [container] = find(render(...HUB), 'Deployment', 'limits').spec.template.spec.containers;
  expect(container).toMatchObject({
    args: expect.arrayContaining(['control', '--clusters=eu,us']),
    readinessProbe: { httpGet: { path: '/readyz' }, timeoutSeconds: 5 },
    livenessProbe: { httpGet: { path: '/healthz' }, timeoutSeconds: 10 },
  });
  const given = [
    ...container.args.slice(1).map((word: string) => word.split('=')[0]),
    ...container.env.map(({ name }: { name: string }) => name),
  ];
  const known = Object.values(control.table).flatMap((row) => ['flag' in row && row.flag, row.env]);
  expect(given.filter((name) => !known.includes(name))).toEqual([]);
});

it('a hub with an external etcd gets no service account token or role', () => {
  const manifests = render(...HUB, 'etcd.endpoints={https://etcd:2379}', 'etcd.tlsSecret=mine');
  expect(manifests.map(({ kind }) => kind).sort()).toEqual([
    'ConfigMap',
    'Deployment',
    'Job',
    'Service',
    'ServiceAccount',
  ]);
  const imageCheck = manifests.find(({ kind }) => kind === 'Job');
  expect(imageCheck?.spec.template.spec.automountServiceAccountToken).toBe(false);
  expect(find(manifests, 'Deployment', 'limits').spec.template.spec).toMatchObject({
    automountServiceAccountToken: false,
    volumes: expect.arrayContaining([{ name: 'etcd', secret: { secretName: 'mine' } }]),
  });
});

it("the hub's alerts select only series labelled by the hub's PodMonitor", () => {
  const manifests = render(...HUB, ...EVERYTHING);
  const rules: readonly Rule[] = find(manifests, 'PrometheusRule', 'limits').spec.groups[0].rules;
  expect(rules.map(({ alert }) => alert?.replace('Flyball', '')).sort()).toEqual([
    ...['ApprovalsOpen', 'BackupFailed', 'BackupMissing', 'CertificateExpiring', 'EtcdNearlyFull'],
    ...['Overloaded', 'ShardsWithoutOwner', 'UseNotSaved', 'WithoutEtcd', 'WithoutPublisher'],
  ]);
  for (const rule of rules)
    expect(rule).toMatchObject({
      expr: expect.stringContaining('control_plane="hub"'),
      labels: { control_plane: 'hub', severity: expect.any(String) },
    });
  const labelled = { relabelings: [{ targetLabel: 'control_plane', replacement: 'hub' }] };
  expect(find(manifests, 'PodMonitor', 'limits').spec.podMetricsEndpoints).toMatchObject([
    labelled,
    labelled,
  ]);
});

it("the hub's NetworkPolicy allows clusters to connect from any address", () => {
  const { spec } = find(render(...HUB, ...EVERYTHING), 'NetworkPolicy', 'limits');
  expect(spec.podSelector.matchLabels['app.kubernetes.io/component']).toBe('hub');
  expect(spec.ingress).toContainEqual({ ports: [{ port: 'control' }] });
});

it('a hub ignores hostNetwork, so that the NetworkPolicy for its etcd does not admit every pod', () => {
  expect(render(...HUB, ...EVERYTHING, 'hostNetwork=true')).toEqual(render(...HUB, ...EVERYTHING));
});

it.each([
  ['hub.tlsSecret=', 'requires hub.tlsSecret'],
  ['hub.policies=', 'requires hub.policies'],
  ['hub.url=https://hub:1', 'cannot be combined with hub.url'],
  ['etcd.persistence.enabled=false', 'requires etcd.persistence.enabled'],
])('rejects %s', (value, message) => {
  expect(() => render(...HUB, value)).toThrow(message);
});
