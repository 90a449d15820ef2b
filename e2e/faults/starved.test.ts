// Thirty agents while the operators are frozen, killed or short of CPU. Three agents demand more than their limit, and
// the others stay within theirs. Each test prints its figures. With MEASURE=released, they are those of the released
// version, for comparison.

import { loadavg } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { changePolicy } from '../change-policy.ts';
import { Installation } from '../installation.ts';
import { SPENDER } from '../spenders.ts';
import { suspendScript } from '../suspend.ts';

const OPERATORS = ['-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];

/** Lists the operators' processes on the node. The brackets keep the pattern from matching itself. */
const OPERATOR_PIDS = "pgrep -f '[m]ain.js operator'";

const ENFORCED_WITHIN_MS = 30_000;

let flyball: Installation;
let limit = 600;

beforeAll(async () => {
  flyball = await Installation.create('flyball-starved', SPENDER);
  // Without a request, the provider would be the first to starve, and calls would fail for that reason.
  await flyball.kubectl('set', 'resources', 'deployment/provider', '-n', 'models', '--requests=cpu=200m');
  await flyball.kubectl('rollout', 'status', 'deployment/provider', '-n', 'models', '--timeout=2m');
  if (process.env.MEASURE === 'released') await flyball.installRelease();
  else await flyball.install();
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.apply('calm-agents.yaml');
  await flyball.kubectl('rollout', 'status', 'deployment/calm', '-n', 'calm', '--timeout=5m');
  await flyball.kubectl('wait', 'frlp/calm', '-n', 'calm', '--for=condition=Enforced', '--timeout=3m');
  await new AgentsUnderLimit(flyball).recover(60_000);
}, 900_000);

afterAll(() => flyball?.cluster.stop());

/** The calls of the agents that stay within their limits, since they started. */
async function countCalls(): Promise<{ readonly passed: number; readonly failed: number }> {
  const logs = ['logs', '-n', 'calm', '-l', 'app=calm', '-c', 'agent', '--tail=-1'];
  const [{ accounts }, lines] = await Promise.all([flyball.meter(), flyball.kubectl(...logs)]);
  return {
    passed: (accounts['spender-large']?.calls ?? 0) + (accounts['spender-small']?.calls ?? 0),
    failed: lines.match(/^\S+Z (large|small) /gm)?.length ?? 0,
  };
}

/** Changes a policy, and resolves to the time until it is enforced. The limit never rises above the original. */
async function timeEnforcement(): Promise<number> {
  const startMs = performance.now();
  limit -= 1;
  await changePolicy(flyball, (text) => text.replace('limit: 600', `limit: ${limit}`), 120_000).catch(String);
  return Math.round(performance.now() - startMs);
}

/** Measures from the start of the fault until a policy that is changed at its end is enforced. */
async function expectServedDuring(name: string, fault: () => Promise<unknown>): Promise<void> {
  const before = await countCalls();
  let enforcedMs = 0;
  const { over } = await new AgentsUnderLimit(flyball).during(async () => {
    await fault();
    enforcedMs = await timeEnforcement();
  });
  const after = await countCalls();
  const [passed, failed] = [after.passed - before.passed, after.failed - before.failed];
  process.stdout.write(
    `${name}: ${JSON.stringify({ passed, failed, over, enforcedMs, load: loadavg()[0] })}\n`,
  );
  expect(over).toBe(0);
  expect(passed / (passed + failed)).toBeGreaterThanOrEqual(0.95);
  expect(enforcedMs).toBeLessThan(ENFORCED_WITHIN_MS);
}

it('calls pass while both operators are frozen for 7 s every 30 s', { timeout: 300_000 }, async () => {
  await expectServedDuring('frozen', async () => {
    for (const runMs of [23_000, 23_000, 0]) {
      await flyball.cluster.onNode(`${suspendScript(OPERATOR_PIDS)}; sleep 7; kill -CONT $pids`);
      await pause(runMs);
    }
  });
});

it('calls pass while each operator is killed in turn', { timeout: 300_000 }, async () => {
  await expectServedDuring('killed', async () => {
    for (const pid of (await flyball.cluster.onNode(OPERATOR_PIDS)).trim().split('\n')) {
      await flyball.cluster.onNode(`kill -KILL ${pid}`);
      await pause(25_000);
    }
  });
});

it('calls pass while the operators are limited to 50m of CPU', { timeout: 300_000 }, async () => {
  const resources = { requests: { cpu: '50m' }, limits: { cpu: '50m' } };
  const resize = [
    '--subresource=resize',
    '-p',
    JSON.stringify({ spec: { containers: [{ name: 'operator', resources }] } }),
  ];
  const readLimits = (): Promise<string> =>
    flyball.kubectl(
      'get',
      'pods',
      ...OPERATORS,
      '-o',
      'jsonpath={..containerStatuses[0].resources.limits.cpu}',
    );
  for (const pod of (await flyball.kubectl('get', 'pods', ...OPERATORS, '-o', 'name')).trim().split('\n'))
    await flyball.kubectl('patch', pod, '-n', 'flyball', ...resize);
  await expect.poll(readLimits, { timeout: 60_000 }).toBe('50m 50m');
  await expectServedDuring('50m', () => pause(60_000));
});

it('calls pass while 20 of the agents start under that limit', { timeout: 600_000 }, async () => {
  const scale = (replicas: number): Promise<string> =>
    flyball.kubectl('scale', 'deployment/calm', '-n', 'calm', `--replicas=${replicas}`);
  const listPods = (): Promise<string> => flyball.kubectl('get', 'pods', '-n', 'calm', '--no-headers');
  await scale(7);
  await expect.poll(listPods, { timeout: 120_000, interval: 2_000 }).toMatch(/^(.+\n){7}$/);
  await expectServedDuring('start at 50m', async () => {
    await scale(27);
    await flyball.kubectl('rollout', 'status', 'deployment/calm', '-n', 'calm', '--timeout=5m');
    await pause(20_000);
  });
});
