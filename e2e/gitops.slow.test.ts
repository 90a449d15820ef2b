// An installation from rendered manifests, as docs/kubernetes/gitops.md#render-the-chart describes. Each test builds on the previous ones.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { PodResource } from '../cli/doctor/resources.ts';
import { IMAGE } from '../scripts/release/version.ts';
import { changePolicy } from './change-policy.ts';
import { Installation } from './installation.ts';

const PATIENT = { timeout: 90_000, interval: 1_000 };
const OPERATORS = ['-n', 'flyball', '--selector', 'app.kubernetes.io/component=operator'];

/** The registry address is on the node's loopback, where nothing listens. */
const UNPULLABLE = '127.0.0.1:1/flyball:next';

const folder = mkdtempSync(join(tmpdir(), 'flyball-gitops-'));
let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-gitops');
}, 300_000);

afterAll(async () => {
  rmSync(folder, { recursive: true });
  await flyball?.cluster.stop();
});

/** Prints the given fields, one line per object. */
function fieldsOf(fields: string, ...what: readonly string[]): Promise<string> {
  return flyball.kubectl('get', ...what, '-o', `jsonpath={range .items[*]}${fields}{"\\n"}{end}`);
}

/** The pods of agents and of etcd, and how often their containers were restarted. */
const restarts = (): Promise<string> =>
  fieldsOf(
    '{.metadata.uid} {.status.initContainerStatuses[*].restartCount} {.status.containerStatuses[*].restartCount}',
    ...['pods', '-A', '--selector', 'app.kubernetes.io/component!=operator'],
    '--field-selector=metadata.namespace!=kube-system',
  );

/** The names and contents of the objects that the control plane created with this role uid as their owner. */
async function ownedBy(uid: string): Promise<readonly string[]> {
  const fields = '{.metadata.ownerReferences[*].uid}|{.metadata.namespace}/{.metadata.name} {.data.ca\\.crt}';
  const text = await fieldsOf(`${fields}|END`, 'secrets,configmaps', '-A');
  return text.split('|END\n').flatMap((each) => (each.includes(uid) ? (each.split('|')[1] ?? []) : []));
}

const roleUid = (): Promise<string> =>
  flyball.kubectl('get', 'clusterrole', 'flyball', '-o', 'jsonpath={.metadata.uid}');

/** Resolves once a change of the policy has gone through etcd to every sidecar. */
async function changeLimit(limit: number): Promise<void> {
  await changePolicy(flyball, (text) => text.replace('limit: 600', `limit: ${limit}`), 150_000);
}

describe('an installation from rendered manifests', () => {
  it('injects sidecars with its webhook on port 443', async () => {
    const [values, manifests] = [join(folder, 'values.yaml'), join(folder, 'flyball.yaml')];
    writeFileSync(values, 'webhook: {port: 443}');
    await flyball.follow('docs/kubernetes/gitops.md#render-the-chart', {
      VALUES: values,
      MANIFESTS: manifests,
    });
    await flyball.startAgents();
    await changeLimit(600);
  }, 600_000);

  it('leaves no drift once the control plane has written its objects', async () => {
    expect(await flyball.kubectl('diff', '--server-side', '-f', join(folder, 'flyball.yaml'))).toBe('');
  });

  it('injects a sidecar into every new pod while a GitOps sync replaces the operators', async () => {
    const [VALUES, MANIFESTS] = [join(folder, 'values.yaml'), join(folder, 'flyball.yaml')];
    const spec = { containers: [{ name: 'agent', image: 'example.com/agent:1' }] };
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { generateName: 'trial-', namespace: 'agents' },
      spec,
    };
    const pods = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: Array(50).fill(pod) });
    const create = [
      'create',
      '--dry-run=server',
      '-f',
      '-',
      '-o',
      'jsonpath={.spec.initContainers[0].name},',
    ];
    let isReplaced = false;
    const sidecars: string[] = [];
    const createPods = async (): Promise<void> => {
      while (!isReplaced)
        sidecars.push(...(await flyball.cluster.run('kubectl', create, pods)).split(',').slice(0, -1));
    };
    const replace = async (): Promise<void> => {
      const old = (await flyball.kubectl('get', 'pods', ...OPERATORS, '-o', 'name')).trim().split('\n');
      writeFileSync(VALUES, '{webhook: {port: 443}, resources: {requests: {cpu: 110m}}}');
      await flyball.follow('docs/kubernetes/gitops.md#render-the-chart', { VALUES, MANIFESTS });
      await flyball.kubectl('wait', '--for=delete', ...old, '-n', 'flyball', '--timeout=2m');
    };
    await Promise.all([
      createPods(),
      replace().finally(() => {
        isReplaced = true;
      }),
    ]);
    expect(new Set(sidecars)).toEqual(new Set(['flyball']));
    expect(await flyball.kubectl('diff', '--server-side', '-f', MANIFESTS)).toBe('');
  }, 600_000);

  it('lets the doctor verify the webhook certificate on port 443', async () => {
    const callAs = (value: string): Promise<string> => {
      const patch = JSON.stringify([{ op: 'replace', path: '/webhooks/2/clientConfig/service/name', value }]);
      return flyball.kubectl('patch', 'mutatingwebhookconfiguration/flyball', '--type=json', '-p', patch);
    };
    await callAs('not-in-the-certificate');
    const examine = (): Promise<string> =>
      flyball.cluster.run('sh', ['-c', 'kubectl flyball doctor --json || true']);
    await expect.poll(examine, PATIENT).toContain('webhook-distrusted');
    await callAs('flyball');
  }, 240_000);

  it('recreates Secrets and CA bundles when its ClusterRole is replaced, and logs the cause', async () => {
    const before = await ownedBy(await roleUid());
    expect(before).toHaveLength(4);
    const etcdSecret = (path: string): Promise<string> =>
      flyball.kubectl('get', 'secret/flyball-etcd', '-n', 'flyball', '-o', `jsonpath={.metadata.${path}}`);
    await expect.poll(() => etcdSecret('ownerReferences[*].kind'), PATIENT).toContain('StatefulSet');
    const etcdUid = await etcdSecret('uid');
    await flyball.follow('docs/kubernetes/gitops.md#objects-that-the-control-plane-writes');
    const uid = await roleUid();
    await expect.poll(() => ownedBy(uid), PATIENT).toEqual(before);
    await expect
      .poll(() => flyball.kubectl('logs', ...OPERATORS, '--tail=-1'), PATIENT)
      .toContain('the ClusterRole was replaced');
    expect(await etcdSecret('uid'), 'the Secret of etcd was deleted on the way').toBe(etcdUid);
  }, 240_000);

  it('keeps new replicas trusted by the running etcd and sidecars after the ClusterRole is replaced', async () => {
    const before = await restarts();
    const deployment = ['deployment/flyball', '-n', 'flyball'];
    await flyball.kubectl('set', 'env', ...deployment, `FLYBALL_SIDECAR_IMAGE=${UNPULLABLE}`);
    await flyball.kubectl('rollout', 'status', ...deployment, '--timeout=4m');
    await changeLimit(590);
    expect(await restarts()).toBe(before);
  }, 420_000);

  it('rolls back a sidecar whose new image cannot be pulled', async () => {
    await expect(flyball.kubectl('flyball', 'upgrade', '-n', 'agents')).rejects.toThrow(
      new RegExp(
        `127.0.0.1:1/flyball:next could not be pulled .* was rolled back to ${IMAGE}(?! but is not ready)`,
      ),
    );
    const listed = await flyball.kubectl('get', 'pods', '-n', 'agents', '-o', 'json');
    const { items } = JSON.parse(listed) as { readonly items: readonly PodResource[] };
    const well = {
      spec: { initContainers: [{ image: IMAGE }] },
      status: { initContainerStatuses: [{ ready: true }], containerStatuses: [{ restartCount: 0 }] },
    };
    expect(items).toMatchObject([well, well, well]);
  }, 300_000);
});
