// The chart is installed on an etcd that another control plane uses.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { VERSION } from '../../scripts/release/version.ts';
import { Doctor } from '../doctor.ts';
import type { Installation } from '../installation.ts';

const CHART = new URL('../../helm/flyball', import.meta.url).pathname;

let flyball: Installation;

/** Requires a cluster without Flyball, and uninstalls Flyball afterwards. */
export function describeSharedEtcd(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    const values = ['--set', 'replicas=1,etcd.endpoints={http://etcd.shared.svc:2379}'];
    await flyball.apply('shared-etcd.yaml', (text) => text.replace('VERSION', VERSION));
    await flyball.kubectl('wait', '--for=condition=Ready', 'pod/first', '-n', 'shared', '--timeout=3m');
    const where = ['--namespace', 'flyball', '--create-namespace'];
    await flyball.cluster.run('helm', ['install', 'flyball', CHART, ...where, ...values]);
  });

  afterAll(async () => {
    await flyball.kubectl('delete', 'namespace', 'agents');
    await flyball.follow('docs/kubernetes/uninstall.md#remove-only-the-control-plane');
    await flyball.follow('docs/kubernetes/uninstall.md#remove-policies-and-volumes');
    await flyball.kubectl('delete', 'namespace', 'shared');
  });

  it("a second installation on the same etcd is rejected until the doctor's fix is applied", {
    timeout: 600_000,
  }, async () => {
    const doctor = new Doctor(flyball.cluster);
    expect((await doctor.named('etcd-foreign')).problem).toContain('another installation (flyball control)');
    await doctor.fix('etcd-foreign', { placeholders: { NAME: 'second' } });
    await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=3m');
    await flyball.startAgents();
    await flyball.apply('policy.yaml');
    await flyball.waitFor('Enforced=True');
    const record = await flyball.kubectl('flyball', 'audit', 'list');
    expect(record).toContain('agents/code-review');
    expect(record).not.toContain('first');
  });
}
