// Follows docs/kubernetes/production.md on a real cluster: restarts workloads, and takes the control plane down under
// traffic.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from './agents-under-limit.ts';
import { Installation } from './installation.ts';

const OUTAGE_S = 300;
const PATIENTLY = { timeout: 120_000, interval: 1_000 };
const CONTROL_PLANE = ['deployment/flyball', 'statefulset/flyball-etcd'];

const folder = mkdtempSync(join(tmpdir(), 'flyball-operating-'));
let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-operate');
  await flyball.install();
}, 400_000);

afterAll(() => {
  rmSync(folder, { recursive: true });
  return flyball?.cluster.stop();
});

const inAgents = (...args: readonly string[]): Promise<string> => flyball.kubectl(...args, '-n', 'agents');

/** Writes the ownerless pod from restarted.yaml to a file. */
function writePod(): string {
  const workloads = readFileSync(new URL('manifests/restarted.yaml', import.meta.url), 'utf8');
  const file = join(folder, 'pod.yaml');
  writeFileSync(file, workloads.split('---\n').at(-1) ?? '');
  return file;
}

/** `APP READY/CONTAINERS` of every pod, sorted. */
async function listPods(): Promise<readonly string[]> {
  const rows = (await inAgents('get', 'pods', '--no-headers', '-L', 'app')).trim().split('\n');
  return rows.map((row) => `${row.split(/ +/).at(-1)} ${row.split(/ +/)[1]}`).sort();
}

it('after the documented restarts, every kind of workload has a sidecar', {
  timeout: 400_000,
}, async () => {
  const apps = ['code-review', 'code-review', 'code-review', 'memory', 'nightly', 'node-watch', 'scratch'];
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.apply('agents.yaml');
  await flyball.apply('restarted.yaml');
  await expect.poll(listPods, PATIENTLY).toEqual(apps.map((app) => `${app} 1/1`));

  await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
  await flyball.follow('docs/kubernetes/production.md#restart-workloads', { 'pod.yaml': writePod() });
  await expect.poll(listPods, PATIENTLY).toEqual(apps.map((app) => `${app} 2/2`));
  expect(await inAgents('get', 'job', 'nightly', '-o', 'jsonpath={.status.failed}')).toBe('');
});

describe(`during a control plane outage of ${OUTAGE_S} s`, { timeout: (OUTAGE_S + 300) * 1_000 }, () => {
  const slices = ['endpointslices', '-l', 'kubernetes.io/service-name=code-review'];
  const readyEndpoints = 'jsonpath={.items[*].endpoints[*].conditions.ready}';
  /** Any endpoint change, however brief, produces a new version. */
  const versionOfEndpoints = (): Promise<string> =>
    inAgents('get', ...slices, '-o', 'jsonpath={.items[*].metadata.resourceVersion}');
  let injected: string;
  let versionBefore: string;

  it('agents behind a Service use their limit before the outage', async () => {
    await inAgents('delete', 'statefulset,daemonset,job', '--all');
    await inAgents('delete', 'pod', 'scratch');
    await inAgents('expose', 'deployment/code-review', '--port=8080');
    await flyball.apply('policy.yaml');
    await flyball.waitFor('Enforced=True');
    await expect
      .poll(() => inAgents('get', ...slices, '-o', readyEndpoints), PATIENTLY)
      .toBe('true true true');
    await new AgentsUnderLimit(flyball).recover(60_000);
    injected = await flyball.kubectl('flyball', 'inject', '-f', writePod());
    versionBefore = await versionOfEndpoints();
  });

  it('calls continue within the limit, and a new pod that has not received policies is not ready', async () => {
    const agents = new AgentsUnderLimit(flyball);
    const seen = await agents.during(async () => {
      await flyball.kubectl('scale', ...CONTROL_PLANE, '-n', 'flyball', '--replicas=0');
      await flyball.kubectl('wait', 'pod', '--all', '-n', 'flyball', '--for=delete', '--timeout=2m');
      const endMs = performance.now() + OUTAGE_S * 1_000;
      await flyball.cluster.run('kubectl', ['apply', '-f', '-'], injected);
      while (performance.now() < endMs) await agents.recover(30_000);
    });
    expect(seen.over).toBe(0);
    await expect.poll(listPods, PATIENTLY).toContain('scratch 1/2');
  });

  it('no Service loses an endpoint, and the new pod becomes ready after recovery', async () => {
    await flyball.kubectl('scale', ...CONTROL_PLANE, '-n', 'flyball', '--replicas=1');
    await expect.poll(listPods, PATIENTLY).toContain('scratch 2/2');
    await flyball.waitFor('Enforced=True');
    expect(await versionOfEndpoints()).toBe(versionBefore);
  });
});
