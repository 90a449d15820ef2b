// Limits that four sidecars share: without faults, while the limits change, and while they have no owner.

import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import { type Arrived, excessOf } from '../../examples/provider/excess.ts';
import { until } from '../sidecar/until.ts';
import { Cluster, kill, monotonicMs, restart, type Sidecar } from './cluster.ts';
import { askAtOnce, findOwner, RATE, SHARD, startLoad, toPolicies } from './trial.ts';

/** Each sidecar may use this full amount while disconnected. */
const OPEN = { burst: 10, perSecond: 10 };
/** A name in the same shard as the other policy, so that both lose their owner at the same time. */
const OPEN_NAME = Array.from({ length: 1_000 }, (_, i) => `open-${i}`).find(
  (policy) => shardOf({ namespace: 'default', policy }) === SHARD,
);
const OPEN_POLICY = `---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ${OPEN_NAME}}
spec:
  failureMode: Open
  limits:
  - {name: open, match: {tools: [open-*]}, unit: Requests, rates: [{limit: ${OPEN.perSecond}, window: 1s}], onLimit: {action: Deny}}
`;

/**
 * CHANGE_MS is the time from when all sidecars and owners have the new policies until all leases under the old ones
 * have ended. RETURN_MS is the time from when replicas listen again until they receive reserve requests.
 */
const CHANGE_MS = 3_000;
const RETURN_MS = 15_000;

const LOAD_MS = 3_000;

let cluster: Cluster;
beforeAll(async () => {
  cluster = new Cluster();
  await cluster.start(toPolicies() + OPEN_POLICY);
});
afterAll(() => cluster?.close());

const since = (fromMs: number, calls: readonly Arrived[]): Arrived[] =>
  calls.filter(({ sentMs }) => sentMs >= fromMs);

const isAdmitted = (sidecar: Sidecar, tool: string): Promise<unknown> =>
  until(
    () => sidecar.caller.call(tool),
    ({ status }) => status === 200,
  );

it('a limit is fully used but not exceeded when one of four sidecars has 90 percent of the demand', async () => {
  await findOwner(cluster);
  await Promise.all(cluster.sidecars.map((sidecar) => isAdmitted(sidecar, 'count-first')));
  await askAtOnce(cluster.sidecars, 'rate-quiet', RATE.burst);
  const stopLoad = startLoad(cluster.sidecars, 'rate-quiet');
  await pause(LOAD_MS);
  // The bucket is empty, so only its refill is available.
  const startMs = monotonicMs();
  await pause(2 * LOAD_MS);
  // If the agents stall, they use the accumulated refill soon afterwards.
  await until(
    () => {
      const refilled = (RATE.perSecond * (monotonicMs() - startMs)) / 1_000;
      return since(startMs, cluster.arrivedAt('rate-quiet')).length / refilled;
    },
    (share) => share > 0.9,
  );
  stopLoad();
  expect(excessOf(cluster.arrivedAt('rate-quiet'), RATE)).toBe(0);
});

it('a limit lowered under load takes effect quickly, and the old one applies until then', async () => {
  await askAtOnce(cluster.sidecars, 'rate-lowered', RATE.burst);
  const stopLoad = startLoad(cluster.sidecars, 'rate-lowered');
  const lowered = { burst: 5, perSecond: 5 };
  const before = Math.max(...(await cluster.revisions()));
  cluster.setPolicies(toPolicies(lowered) + OPEN_POLICY);
  await until(
    () => cluster.revisions(),
    (revisions) => revisions.every((revision) => revision > before),
  );
  await pause(CHANGE_MS);
  const changedMs = monotonicMs();
  await pause(LOAD_MS);
  await until(
    () => since(changedMs, cluster.arrivedAt('rate-lowered')).length,
    (calls) => calls > lowered.burst,
  );
  stopLoad();
  const calls = cluster.arrivedAt('rate-lowered');
  expect(excessOf(calls, RATE)).toBe(0);
  expect(excessOf(since(changedMs, calls), lowered)).toBe(0);
});

it('without a control plane, failure mode Closed denies calls beyond the fallback allowances, and Open lets each sidecar use at most the limit', async () => {
  const { sidecars, replicas } = cluster;
  const tools = sidecars.map(({ name }) => `open-${name}`);
  await Promise.all(replicas.map(kill));
  const refused = await Promise.all(sidecars.map(({ caller }) => caller.call('count-closed')));
  expect(refused).toEqual(sidecars.map(() => ({ status: 503, reason: 'OWNER_MISSING' })));
  const stops = sidecars.map((sidecar, i) => startLoad([sidecar, sidecar], tools[i] ?? ''));
  await pause(LOAD_MS);
  await until(
    () => tools.map((tool) => cluster.arrivedAt(tool).length),
    (counts) => counts.every((calls) => calls > OPEN.burst),
  );
  for (const stop of stops) stop();
  for (const tool of tools) expect(excessOf(cluster.arrivedAt(tool), OPEN)).toBe(0);

  for (const replica of replicas) restart(replica);
  await Promise.all(replicas.map(({ running }) => running.said('listening')));
  const restartMs = monotonicMs();
  await Promise.all(sidecars.map((sidecar) => isAdmitted(sidecar, 'count-closed')));
  expect(monotonicMs() - restartMs).toBeLessThan(RETURN_MS);
  await askAtOnce(sidecars, 'open-shared', sidecars.length * OPEN.burst);
  expect(excessOf(cluster.arrivedAt('open-shared'), OPEN)).toBe(0);
});
