// The first policy of docs/kubernetes/install.md, for agents that already run. Each test builds on the previous ones.

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Installation } from '../installation.ts';

const OPERATOR = 'app.kubernetes.io/component=operator';

let flyball: Installation;

/** Requires a cluster that does not have the namespace `agents`, and deletes it afterwards. */
export function describeFirstPolicy(installation: () => Installation): void {
  beforeAll(() => {
    flyball = installation();
  });

  afterAll(async () => {
    await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=2');
    await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=2m');
    await flyball.kubectl('delete', 'namespace', 'agents');
  });

  it('applies a policy, and sees that the running agents have no sidecar', async () => {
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

  it('annotates the agents, and sees the policy enforced in every pod', async () => {
    // The limit from policy.yaml, which denies at once.
    const limit = { 'window: 1m}]': 'window: 1m, burst: 10}], onLimit: {action: Deny}' };
    expect(await flyball.follow('docs/kubernetes/install.md#the-first-policy', limit)).toMatch(
      /^code-review +Enforce /m,
    );
    await flyball.waitFor('Enforced=True');
    await expect
      .poll(() => flyball.conditionOf('Enforced'), { timeout: 60_000 })
      .toMatchObject({ message: expect.stringContaining('3/3 sidecars') });
  }, 120_000);

  it('sees a pod stay ready when its sidecar restarts during a control plane outage', async () => {
    await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=0');
    await flyball.kubectl('wait', 'pod', '-n', 'flyball', '-l', OPERATOR, '--for=delete', '--timeout=60s');
    const pod = await flyball.findNewestAgent();
    const inSidecar = ['exec', pod, '-n', 'agents', '-c', 'flyball', '--', '/usr/local/bin/node', '-e'];
    await flyball.kubectl(...inSidecar, 'process.kill(1)');
    const path =
      'jsonpath={.status.initContainerStatuses[0].restartCount} {.status.initContainerStatuses[0].ready}';
    await expect
      .poll(() => flyball.kubectl('get', pod, '-n', 'agents', '-o', path), { timeout: 60_000 })
      .toBe('1 true');
    const ask = 'fetch("http://127.0.0.1:15582/readyz").then((answer) => answer.text()).then(console.log)';
    expect(await flyball.kubectl(...inSidecar, ask)).toContain('using the policies saved by a previous run');
  }, 120_000);
}
