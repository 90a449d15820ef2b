// Limits with `per: [tool]` in a real etcd, beside the real 0.7, whose keys have each tool's own spelling.

import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { FLYBALL } from '../cli/flyball.ts';
import { sendCall } from '../send-call.ts';
import { policyOf } from '../sidecar/governed.ts';
import { toolCall } from '../sidecar/mcp/sdks/messages.ts';
import { startRecorder } from '../sidecar/tasks/world.ts';
import { until } from '../sidecar/until.ts';
import { MixedCluster } from './mixed-cluster.ts';
import { BUILD_MS, buildRelease } from './release.ts';

const LIMIT = 300;
const BOUNDS = [
  `budget: {limit: ${LIMIT}, period: Total}`,
  `rates: [{limit: ${LIMIT}, window: 744h, burst: ${LIMIT}}]`,
];

let previous: string;
beforeAll(async () => {
  previous = await buildRelease();
}, BUILD_MS);

async function startCluster(bound: string) {
  const { url } = await startRecorder((response) => response.end('{}'));
  const policy = policyOf([`{name: each, per: [tool], unit: ToolCalls, ${bound}}`]);
  const cluster = await MixedCluster.start(policy, { mail: String(url) });
  onTestFinished(() => cluster.close());
  const send = async (pod: string, tool: string): Promise<string> => {
    const headers = { 'content-type': 'application/json' };
    const response = await sendCall(cluster.urlOf(pod, 'mail', 'mcp') ?? '', toolCall(tool), headers);
    await response.text();
    return response.headers.get('flyball-reason') ?? 'allowed';
  };
  /** Makes the calls in turn, `rounds` times. Resolves to the number that were allowed. */
  const spend = async (rounds: number, ...calls: readonly [pod: string, tool: string][]) => {
    let allowed = 0;
    for (const [pod, tool] of Array.from({ length: rounds }, () => calls).flat()) {
      const result = await until(
        () => send(pod, tool),
        (reason) => !/POLICIES_MISSING|UNAVAILABLE/.test(reason),
      );
      allowed += Number(result === 'allowed');
    }
    return allowed;
  };
  return { cluster, spend };
}

it.each(BOUNDS)('what 0.7 saved under two spellings adds up: %s', async (bound) => {
  const { cluster, spend } = await startCluster(bound);
  await cluster.startReplica('a', previous);
  await cluster.startSidecar('pod', previous);
  expect(await spend(100, ['pod', 'sendEmail'], ['pod', 'SendEmail'])).toBe(200);
  await cluster.startSidecar('pod', FLYBALL);
  await cluster.startReplica('a', FLYBALL);
  await cluster.startSidecar('pod', FLYBALL);
  expect(await spend(150, ['pod', 'sendEmail'])).toBe(LIMIT - 200);
});

it.each(BOUNDS.flatMap((bound) => [true, false].map((isOld) => [bound, isOld] as const)))(
  'sidecars of both versions share one key: %s, under a replica of 0.7: %s',
  async (bound, isOld) => {
    const { cluster, spend } = await startCluster(bound);
    await cluster.startReplica('a', isOld ? previous : FLYBALL);
    await cluster.startSidecar('old', previous);
    await cluster.startSidecar('new', FLYBALL);
    expect(await spend(LIMIT, ['old', 'sendEmail'], ['new', 'sendEmail'])).toBe(LIMIT);
  },
);

it.each(BOUNDS)('two spellings at one sidecar of 0.7 share one key: %s', async (bound) => {
  const { cluster, spend } = await startCluster(bound);
  await cluster.startReplica('a', FLYBALL);
  await cluster.startSidecar('old', previous);
  expect(await spend(LIMIT, ['old', 'sendEmail'], ['old', 'SendEmail'])).toBe(LIMIT);
});
