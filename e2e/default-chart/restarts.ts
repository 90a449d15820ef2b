// Follows docs/kubernetes/sidecars.md#restart-workloads.

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Installation } from '../installation.ts';

const POD_FILE = new URL('../manifests/scratch.yaml', import.meta.url).pathname;
const POLL_OPTIONS = { timeout: 120_000, interval: 1_000 };

let flyball: Installation;

const inAgents = (...args: readonly string[]): Promise<string> => flyball.kubectl(...args, '-n', 'agents');

/** `APP READY/CONTAINERS` of every pod, sorted. */
async function listPods(): Promise<readonly string[]> {
  const rows = (await inAgents('get', 'pods', '--no-headers', '-L', 'app')).trim().split('\n');
  return rows.map((row) => `${row.split(/ +/).at(-1)} ${row.split(/ +/)[1]}`).sort();
}

/** Requires a cluster that does not have the namespace `agents`, and deletes it afterwards. */
export function describeRestarts(installation: () => Installation): void {
  beforeAll(() => {
    flyball = installation();
  });

  afterAll(() => flyball.kubectl('delete', 'namespace', 'agents'));

  it('after the documented restarts, every kind of workload has a sidecar', {
    timeout: 400_000,
  }, async () => {
    const apps = ['code-review', 'code-review', 'code-review', 'memory', 'nightly', 'node-watch', 'scratch'];
    await flyball.kubectl('create', 'namespace', 'agents');
    await flyball.apply('agents.yaml');
    await flyball.apply('restarted.yaml');
    await flyball.apply('scratch.yaml');
    await expect.poll(listPods, POLL_OPTIONS).toEqual(apps.map((app) => `${app} 1/1`));

    await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
    await flyball.follow('docs/kubernetes/sidecars.md#restart-workloads', { 'pod.yaml': POD_FILE });
    await expect.poll(listPods, POLL_OPTIONS).toEqual(apps.map((app) => `${app} 2/2`));
    expect(await inAgents('get', 'job', 'nightly', '-o', 'jsonpath={.status.failed}')).toBe('');
  });
}
