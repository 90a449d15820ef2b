// Pods start while etcd is down or full, and must be governed from their first call. Each test builds on the previous
// ones.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Doctor } from '../doctor.ts';
import { Installation } from '../installation.ts';
import { scriptOf } from '../manual.ts';

const PATIENT = { timeout: 300_000, interval: 500 };

const POLICIES = `
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: own, namespace: agents}
spec:
  limits:
  - {name: calls, per: [pod], unit: Requests, rates: [{limit: 2, window: 1h}], onLimit: {action: Deny}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shared, namespace: agents}
spec:
  selector: {matchLabels: {limit: shared}}
  limits:
  - {name: calls, unit: Requests, budget: {limit: 100, period: Total}}`;

/** Calls the provider as soon as the pod starts, and prints the status or the reason of each response. */
const CALLS = `
  const body = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: 'Hello' }] });
  const sent = { method: 'POST', body, headers: { authorization: 'Bearer key', 'content-type': 'application/json' } };
  const results = [];
  for (let i = 0; i < Number(process.argv[1]); i++) {
    const { status, headers } = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', sent);
    results.push(headers.get('flyball-reason') ?? status);
  }
  console.log(results.join(' '));`;

const OPERATORS = ['-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-outage');
  await flyball.install('etcd.quota=16Mi');
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
  await flyball.cluster.run('kubectl', ['apply', '-f', '-'], POLICIES);
  await flyball.kubectl('flyball', 'stop', '--namespace', 'agents', '--agent', 'stopped');
  await flyball.waitFor('Accepted=True', 'shared');
}, 900_000);

afterAll(() => flyball?.cluster.stop());

/** Starts a pod that makes `count` calls, and resolves to their results. */
async function startAgent(name: string, count: number, ...options: readonly string[]): Promise<string> {
  const program = `${CALLS}\nsetInterval(() => {}, 1e6);`;
  await flyball.kubectl(
    ...['run', name, '-n', 'agents', '--image=example.com/agent:1', ...options],
    ...['--env=OPENAI_BASE_URL=http://provider.models.svc/v1', '--command', '--'],
    ...['node', '-e', program, String(count)],
  );
  const printed = () => flyball.kubectl('logs', name, '-n', 'agents', '-c', name).catch(() => '');
  await expect.poll(printed, PATIENT).not.toBe('');
  return (await printed()).trim();
}

async function callFrom(pod: string): Promise<string> {
  return (
    await flyball.kubectl('exec', pod, '-n', 'agents', '-c', pod, '--', 'node', '-e', CALLS, '1')
  ).trim();
}

/** The names of the operators whose condition `Ready` has this status. */
async function operators(status: 'True' | 'False'): Promise<readonly string[]> {
  const path =
    'jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status} {.metadata.name}{"\\n"}{end}';
  const lines = (await flyball.kubectl('get', 'pods', ...OPERATORS, '-o', path)).split('\n');
  return lines.filter((line) => line.startsWith(status)).map((line) => line.slice(status.length + 1));
}

/** A gauge of an operator; NaN until the operator serves it. */
async function gaugeOf(pod: string | undefined, name: string): Promise<number> {
  const path = `/api/v1/namespaces/flyball/pods/${pod}:15592/proxy/metrics`;
  const text = await flyball.kubectl('get', '--raw', path).catch(() => '');
  return Number(new RegExp(`^flyball_control_${name} (\\S+)`, 'm').exec(text)?.[1]);
}

/** Waits until an operator has been without etcd for longer than its readiness takes to change. */
function untilSettled(pod: string | undefined): Promise<void> {
  return expect.poll(() => gaugeOf(pod, 'store_silence_seconds'), PATIENT).toBeGreaterThan(25);
}

const scaleEtcd = (replicas: number): Promise<string> =>
  flyball.kubectl('scale', 'statefulset/flyball-etcd', '-n', 'flyball', `--replicas=${replicas}`);

describe('while etcd is down', { timeout: 900_000 }, () => {
  it('a new pod gets a sidecar, the policies and the stops, and no part of a shared limit', async () => {
    const [operator] = await operators('True');
    await scaleEtcd(0);
    await untilSettled(operator);
    expect(await startAgent('limited', 3)).toBe('200 200 REQUEST_RATE_EXCEEDED');
    expect(await startAgent('stopped', 1, '--annotations=flyball.dev/agent=stopped')).toBe('STOPPED');
    expect(await startAgent('sharing', 1, '--labels=limit=shared')).toBe('OWNER_MISSING');
    expect(await flyball.meter()).toMatchObject({ total: { calls: 2 } });
  });

  it('a rollout does not replace the operators that have the policies', async () => {
    const before = await operators('True');
    await flyball.kubectl('rollout', 'restart', 'deployment/flyball', '-n', 'flyball');
    await expect.poll(() => operators('False'), PATIENT).toHaveLength(1);
    await untilSettled((await operators('False'))[0]);
    expect(await operators('True')).toEqual(before);
    await flyball.kubectl('rollout', 'undo', 'deployment/flyball', '-n', 'flyball');
  });

  it('one restarted operator injects sidecars that deny all calls', async () => {
    await flyball.kubectl('delete', 'pods', ...OPERATORS);
    await expect.poll(() => operators('True'), PATIENT).toHaveLength(1);
    expect(await startAgent('waiting', 1)).toBe('POLICIES_MISSING');
  });

  it('and afterwards, those pods can call without a restart', async () => {
    await scaleEtcd(1);
    for (const pod of ['sharing', 'waiting']) await expect.poll(() => callFrom(pod), PATIENT).toBe('200');
    await flyball.waitFor('Enforced=True', 'shared');
    await expect.poll(() => operators('True'), PATIENT).toHaveLength(2);
  });
});

describe('a full etcd', { timeout: 900_000 }, () => {
  const DISARM = 'docs/help/runbook.md#disarm-the-alarm';

  it('is reported, and new pods are still governed', async () => {
    const fill = 'i=0; while head -c 500000 /dev/zero | etcdctl put "/other/$i"; do i=$((i + 1)); done';
    await flyball.cluster.run('sh', [
      '-ec',
      scriptOf(DISARM, { 'etcdctl defrag': fill, 'etcdctl alarm disarm': ':' }),
    ]);
    await new Doctor(flyball.cluster).named('etcd-unwell');
    expect(await gaugeOf((await operators('True'))[0], 'store_used_ratio')).toBeGreaterThan(0.8);
    expect(await startAgent('late', 3)).toBe('200 200 REQUEST_RATE_EXCEEDED');
  });

  it('recovers by the steps in the runbook', async () => {
    await flyball.follow('docs/help/runbook.md#raise-the-quota');
    await flyball.follow(DISARM);
    await new Doctor(flyball.cluster).gone('etcd-unwell');
    await flyball.kubectl('label', 'pod/late', 'pod/limited', '-n', 'agents', 'limit=shared');
    await flyball.kubectl('delete', 'frlp/own', '-n', 'agents');
    await expect.poll(() => callFrom('late'), PATIENT).toBe('200');
    expect(await gaugeOf((await operators('True'))[0], 'store_used_ratio')).toBeLessThan(0.1);
  });
});
