// The chart's scheduled backups, without a cluster. e2e/faults/etcd.test.ts runs them.

import { expect, it } from 'vitest';
import type { Rule } from './alert-rules.ts';
import { find, render } from './chart.ts';

const BACKUP = ['backup.schedule=@hourly', 'backup.claim=backups'];

function podOf(...values: readonly string[]) {
  return find(render(...BACKUP, ...values), 'CronJob', 'limits-backup').spec.jobTemplate.spec.template.spec;
}

it('no CronJob is rendered by default, and a backup schedule requires a PersistentVolumeClaim', () => {
  expect(render().map(({ kind }) => kind)).not.toContain('CronJob');
  expect(() => render('backup.schedule=@hourly')).toThrow('requires backup.claim');
  expect(() => render(...BACKUP, 'backup.keep=0')).toThrow('/backup/keep');
});

it("the backup job for the chart's etcd has no access to the CA's private key", () => {
  const { containers, volumes } = podOf('backup.keep=7');
  expect(containers[0].args).toEqual(['backup', 'save', '/backups', '--keep=7']);
  expect(volumes[1].secret.items).toMatchObject([{ key: 'ca.crt' }, { key: 'tls.crt' }, { key: 'tls.key' }]);
});

it("the backup job for an external etcd uses the operators' connection settings", () => {
  const values = [
    'etcd.endpoints={https://etcd:2379}',
    'etcd.tlsSecret=tls',
    'etcd.userSecret=user',
    'etcd.prefix=/a/',
  ];
  const { env } = find(render(...values), 'Deployment', 'limits').spec.template.spec.containers[0];
  const { containers, volumes } = podOf(...values);
  expect(containers[0].env).toEqual(
    env.filter(({ name }: { name: string }) => name.startsWith('FLYBALL_ETCD')),
  );
  expect(volumes).toContainEqual({ name: 'etcd', secret: { secretName: 'tls' } });
});

it("the NetworkPolicies let the backup job reach the chart's etcd, on both sides", () => {
  const manifests = render(...BACKUP, 'networkPolicy.enabled=true');
  const job = find(manifests, 'CronJob', 'limits-backup').spec.jobTemplate.spec.template.metadata.labels;
  const etcd = find(manifests, 'StatefulSet', 'limits-etcd').spec.template.metadata.labels;
  const { podSelector: jobPods, egress } = find(manifests, 'NetworkPolicy', 'limits-backup').spec;
  const { podSelector: etcdPods, ingress } = find(manifests, 'NetworkPolicy', 'limits-backup-etcd').spec;
  expect(job).toMatchObject(jobPods.matchLabels);
  expect(etcd).toMatchObject(etcdPods.matchLabels);
  expect(egress).toContainEqual({ to: [{ podSelector: etcdPods }], ports: [{ port: 2379 }] });
  expect(ingress).toEqual([{ from: [{ podSelector: jobPods }], ports: [{ port: 'client' }] }]);
});

/** The age in hours at which the chart's alert counts a backup as missing; undefined if it has no such alert. */
function missingAfter(...values: readonly string[]): number | undefined {
  const { groups } = find(render('monitoring.alerts=true', ...values), 'PrometheusRule', 'limits').spec;
  const rule = groups[0].rules.find(({ alert }: Rule) => alert === 'FlyballBackupMissing');
  return rule && Number(/> (\d+) \* 3600/.exec(rule.expr)?.[1]);
}

it.each([
  ['@hourly', 3],
  ['*/10 * * * *', 3],
  ['0 */6 * * *', 26],
  ['@daily', 26],
  ['@weekly', 170],
  ['0 * * * 1-5', 170],
  ['@monthly', 746],
  ['0 3 1 * ?', 746],
])('with the schedule %s, a backup counts as missing after %i hours', (schedule, hours) => {
  expect(missingAfter(`backup.schedule=${schedule}`, 'backup.claim=backups')).toBe(hours);
});

it("without a schedule, a missing backup raises an alert for the chart's etcd, but not for your own", () => {
  const external = 'etcd.endpoints={https://etcd:2379}';
  expect([missingAfter(), missingAfter(external), missingAfter(external, ...BACKUP)]).toEqual([
    26,
    undefined,
    3,
  ]);
});
