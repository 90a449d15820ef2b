// Injects faults into a cluster under load. Agents constantly demand three times their limit. The provider's meter must
// never show more calls than the limit allows, and the accounting of two budgets must balance after each fault.

import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { Installation } from '../installation.ts';
import { expectBalanced, SPENDER, Spenders } from '../spenders.ts';
import { suspendScript } from '../suspend.ts';
import { describeControlPlaneOutage } from './control-plane-outage.ts';

let flyball: Installation;
let agents: AgentsUnderLimit;
let spenders: Spenders;

beforeAll(async () => {
  flyball = await Installation.create('flyball-faults', SPENDER);
  await flyball.install();
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
  spenders = await Spenders.create(flyball);
  await spenders.scale(1);
  agents = new AgentsUnderLimit(flyball);
  await agents.recover(60_000);
});

afterAll(() => flyball?.cluster.stop());

/** A command that lists at most `most` processes whose command lines match `part`. */
const listPids = (part: string, most = 100): string => `pgrep -f '${part}' | head -n ${most}`;

const kill = (signal: string, part: string, most?: number): Promise<string> =>
  flyball.cluster.onNode(`${listPids(part, most)} | xargs kill -${signal}`);
const freeze = (part: string, most?: number): Promise<string> =>
  flyball.cluster.onNode(suspendScript(listPids(part, most)));

/** Patterns for command lines. The brackets around the first letter keep a pattern from matching itself. */
const OPERATOR = '[m]ain.js operator';
const SIDECAR = '[m]ain.js serve';
const API_SERVER = '[k]ube-apiserver --';
const KUBELET = '[k]ubelet .*--config=';

/** Fails unless every limit holds during the fault, the agents recover, and the budgets balance afterwards. */
async function expectEnforcedDuring(fault: () => Promise<unknown>): Promise<void> {
  const cost = await spenders.during(async () => {
    const seen = await agents.during(async () => {
      await fault();
      await agents.recover(60_000);
    });
    expect(seen.over).toBe(0);
    await flyball.waitFor('Enforced=True');
  });
  expectBalanced(cost);
}

/** Suspends the API server until both replicas are unready, and resolves once they are ready again. */
async function suspendApiServer(): Promise<void> {
  const operators = ['-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];
  const addresses = await flyball.kubectl('get', 'pods', ...operators, '-o', 'jsonpath={..status.podIP}');
  const readiness = (): Promise<string[]> =>
    Promise.all(
      addresses.split(' ').map((ip) => flyball.cluster.onNode(`curl -s http://${ip}:15592/readyz`)),
    );
  const each = (text: string): unknown[] => [expect.stringContaining(text), expect.stringContaining(text)];

  await freeze(API_SERVER);
  try {
    await expect
      .poll(readiness, { timeout: 330_000, interval: 5_000 })
      .toEqual(each('no updates from the API server for several minutes'));
  } finally {
    await kill('CONT', API_SERVER);
  }
  await expect.poll(readiness, { timeout: 60_000, interval: 500 }).toEqual(each('policies are synced'));
}

type FaultCase = readonly [what: string, happening: () => Promise<unknown>];

describe('the limit is enforced and agents keep running when', () => {
  it.each<FaultCase>([
    ['the publishing replica is killed', () => kill('KILL', OPERATOR, 1)],
    ['all replicas are killed', () => kill('KILL', OPERATOR)],
    ['etcd is killed', () => kill('KILL', '[e]tcd --name=flyball-etcd-0')],
    ['a sidecar is OOM-killed', () => kill('KILL', SIDECAR, 1)],
    ['all sidecars are killed', () => kill('KILL', SIDECAR)],
    [
      'kubelet stops for half a minute',
      async () => {
        await freeze(KUBELET);
        await pause(30_000);
        await kill('CONT', KUBELET);
      },
    ],
    [
      'agents are redeployed',
      async () => {
        await flyball.kubectl('rollout', 'restart', 'deployment/code-review', '-n', 'agents');
        await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=3m');
      },
    ],
  ])('%s', (_what, happening) => expectEnforcedDuring(happening), 300_000);

  it('the API server is down for so long that every replica becomes unready', async () => {
    await expectEnforcedDuring(async () => {
      // If agents had stalled during the outage, they would have used at most 25 %.
      expect((await agents.during(suspendApiServer)).usedPercent).toBeGreaterThan(70);
    });
    await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=2m');
    await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', 'limit: 590'));
    await flyball.kubectl(
      'wait',
      'frlp/code-review',
      '-n',
      'agents',
      '--for=jsonpath={.status.observedGeneration}=2',
      '--timeout=2m',
    );
    await flyball.waitFor('Enforced=True');
  }, 900_000);

  it('the policy is changed a hundred times in a minute', async () => {
    const seen = await agents.during(async () => {
      for (let i = 1; i <= 100; i++) {
        // Never above the limit that the provider's meter is checked against.
        const limit = i % 2 === 0 ? 600 : 590;
        await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', `limit: ${limit}`));
        await pause(400);
      }
    });
    expect(seen.over).toBe(0);
    await flyball.waitFor('Enforced=True');
  }, 300_000);
});

describeControlPlaneOutage(() => flyball);

describe('with thirty agents that share the limit', () => {
  it('the limit is enforced while they are redeployed', async () => {
    // Their combined demand is still three times the limit.
    await flyball.kubectl('set', 'env', 'deployment/code-review', '-n', 'agents', 'AGENT_CALLS_PER_S=1');
    const seen = await agents.during(async () => {
      await flyball.kubectl('scale', 'deployment/code-review', '-n', 'agents', '--replicas=30');
      await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=5m');
      await flyball.kubectl('rollout', 'restart', 'deployment/code-review', '-n', 'agents');
      await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=5m');
    });
    expect(seen.over).toBe(0);
    await flyball.waitFor('Enforced=True');
  }, 900_000);
});

describe('the status of a policy', () => {
  it('reports a sidecar that does not apply a new version', async () => {
    // The frozen sidecar must be one that this policy selects.
    await flyball.kubectl('delete', 'namespace', 'bank');
    await flyball.kubectl('scale', 'deployment/code-review', '-n', 'agents', '--replicas=3');
    // Terminating pods still have running sidecars.
    const pods = (): Promise<string> => flyball.kubectl('get', 'pods', '-n', 'agents', '--no-headers');
    await expect
      .poll(pods, { timeout: 120_000, interval: 1_000 })
      .toMatch(/^([^\n]+2\/2 +Running[^\n]+\n){3}$/);
    await flyball.waitFor('Enforced=True');
    await freeze(SIDECAR, 1);
    await flyball.apply('policy.yaml', (text) => text.replace('limit: 600', 'limit: 590'));
    const waiting = expect.stringMatching(/^2\/3 sidecars.*waiting for agents\/code-review-/);
    await expect
      .poll(() => flyball.conditionOf('Enforced'), { timeout: 30_000 })
      .toMatchObject({ status: 'False', reason: 'WaitingForSidecars', message: waiting });
    await kill('CONT', SIDECAR);
    await flyball.waitFor('Enforced=True');
  }, 300_000);
});
