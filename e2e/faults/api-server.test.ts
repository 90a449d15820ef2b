// The API server is unavailable for so long that every replica becomes unready.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { Installation } from '../installation.ts';
import { suspendScript } from '../suspend.ts';

let flyball: Installation;
let agents: AgentsUnderLimit;

beforeAll(async () => {
  flyball = await Installation.create('flyball-api');
  await flyball.install();
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
  agents = new AgentsUnderLimit(flyball);
  await agents.recover(60_000);
}, 900_000);

afterAll(() => flyball?.cluster.stop(), 120_000);

/** The brackets around the first letter keep the pattern from matching its own command line. */
const LIST_API_SERVERS = "pgrep -f '[k]ube-apiserver --'";

it('during a long API server outage, replicas become unready while agents keep making calls within their limit', async () => {
  const operators = ['-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];
  const addresses = await flyball.kubectl('get', 'pods', ...operators, '-o', 'jsonpath={..status.podIP}');
  const readiness = (): Promise<string[]> =>
    Promise.all(
      addresses.split(' ').map((ip) => flyball.cluster.onNode(`curl -s http://${ip}:15592/readyz`)),
    );
  const each = (text: string): unknown[] => [expect.stringContaining(text), expect.stringContaining(text)];

  const seen = await agents.during(async () => {
    await flyball.cluster.onNode(suspendScript(LIST_API_SERVERS));
    try {
      await expect
        .poll(readiness, { timeout: 330_000, interval: 5_000 })
        .toEqual(each('no updates from the API server for several minutes'));
    } finally {
      await flyball.cluster.onNode(`${LIST_API_SERVERS} | xargs kill -CONT`);
    }
    await expect.poll(readiness, { timeout: 60_000, interval: 500 }).toEqual(each('policies are synced'));
  });
  expect(seen.over).toBe(0);
  // If agents had stalled during the API server outage, they would have used at most 25 %.
  expect(seen.usedPercent).toBeGreaterThan(70);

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
