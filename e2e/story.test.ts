// The user's story on a real cluster, from nothing. Each line builds on those before it.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from './agents-under-limit.ts';
import { Installation } from './installation.ts';

const OPERATOR = 'app.kubernetes.io/component=operator';

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-e2e');
}, 240_000);

afterAll(() => flyball?.cluster.stop());

describe('a user of a cluster', () => {
  it('installs Flyball with helm', async () => {
    await flyball.install();
    expect(await flyball.kubectl('get', 'deployment', 'flyball', '-n', 'flyball')).toContain('2/2');
  }, 150_000);

  it('applies a policy, and is told that the agents that run already have no sidecar', async () => {
    await flyball.kubectl('create', 'namespace', 'agents');
    await flyball.apply('agents.yaml');
    await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents');
    await flyball.apply('policy.yaml');
    await flyball.waitFor('Published=True');
    await expect
      .poll(() => flyball.conditionOf('Enforced'), { timeout: 30_000 })
      .toMatchObject({
        reason: 'PodsNotInjected',
        message: expect.stringContaining('3 of 3 pods have no sidecar'),
      });
  }, 120_000);

  it('labels the namespace, starts them anew, and sees that the policy is enforced in all of them', async () => {
    await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
    await flyball.kubectl('rollout', 'restart', 'deployment/code-review', '-n', 'agents');
    await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents');
    await flyball.waitFor('Enforced=True');
    expect(await flyball.conditionOf('Enforced')).toMatchObject({
      message: expect.stringContaining('3/3 sidecars'),
    });
  }, 120_000);

  it('has one exact limit over all pods: the provider sees what it allows, and hardly less', async () => {
    const seen = await new AgentsUnderLimit(flyball).undisturbed();
    expect(seen).toMatchObject({ over: 0 });
    expect(seen.usedPercent).toBeGreaterThan(90);
  }, 240_000);

  it('stops the agents with one command, and resumes them', async () => {
    const [pod = ''] = (await flyball.kubectl('get', 'pods', '-n', 'agents', '-o', 'name')).split('\n');
    const ask =
      'fetch("http://127.0.0.1:15580/openai/v1/models").then((answer) => answer.text()).then(console.log)';
    const call = () =>
      flyball.kubectl('exec', pod, '-n', 'agents', '-c', 'flyball', '--', '/usr/local/bin/node', '-e', ask);
    const target = ['--agent', 'code-review', '-n', 'agents'];
    await flyball.kubectl('flyball', 'stop', ...target, '--reason', 'it loops');
    await expect.poll(call, { timeout: 30_000 }).toMatch(/Stopped by \S+: it loops/);
    await flyball.kubectl('flyball', 'resume', ...target);
    await expect.poll(call, { timeout: 30_000 }).not.toContain('Stopped');
    expect(await flyball.kubectl('flyball', 'stops', '--history')).toMatch(
      /stop +namespace agents, agent code-review.*\n.*resume/,
    );
  }, 120_000);

  it('keeps a ready pod whose sidecar starts again while no control replica runs', async () => {
    await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=0');
    await flyball.kubectl('wait', 'pod', '-n', 'flyball', '-l', OPERATOR, '--for=delete', '--timeout=60s');
    const [pod = ''] = (await flyball.kubectl('get', 'pods', '-n', 'agents', '-o', 'name')).split('\n');
    const inSidecar = ['exec', pod, '-n', 'agents', '-c', 'flyball', '--', '/usr/local/bin/node', '-e'];
    await flyball.kubectl(...inSidecar, 'process.kill(1)');
    const path =
      'jsonpath={.status.initContainerStatuses[0].restartCount} {.status.initContainerStatuses[0].ready}';
    await expect
      .poll(() => flyball.kubectl('get', pod, '-n', 'agents', '-o', path), { timeout: 60_000 })
      .toBe('1 true');
    const ask = 'fetch("http://127.0.0.1:15582/readyz").then((answer) => answer.text()).then(console.log)';
    expect(await flyball.kubectl(...inSidecar, ask)).toContain('kept from an earlier start are in force');
  }, 120_000);
});
