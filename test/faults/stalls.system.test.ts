// Processes that die or stall while sidecars share limits.

import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { suspend } from '../../e2e/suspend.ts';
import { until } from '../sidecar/until.ts';
import { Cluster, kill, type Node, restart, type Sidecar } from './cluster.ts';
import { endure, type Parts, SLOTS, toPolicies } from './trial.ts';

/** Longer than the idle timeout of a stream, which is the longest of all timeouts. */
const LONG_MS = 16_000;

/** Longer than an owner keeps its shard without renewing its claim, and shorter than the timeout of its streams. */
const CLAIM_MS = 7_000;

let cluster: Cluster;
beforeAll(async () => {
  cluster = new Cluster();
  await cluster.start(toPolicies());
});
afterAll(() => cluster?.close());

async function stall({ running }: Node, ms: number): Promise<void> {
  suspend(running.process.pid);
  await pause(ms);
  running.process.kill('SIGCONT');
}

it.each([
  ['a short time', CLAIM_MS],
  ['longer than every timeout', LONG_MS],
])('an owner that stalls for %s is replaced and grants nothing when it resumes', async (_, ms) => {
  const strike = ({ owner, goesOn: continues }: Parts) => Promise.all([stall(owner, ms), continues()]);
  await endure(cluster, `owner-${ms}`, strike, { recoveryMs: 5_000, isOwnerLost: true });
});

it('a sidecar that stalls beyond all timeouts does not use its earlier grants', async () => {
  const strike = ({ busy }: Parts) => stall(busy, LONG_MS);
  await endure(cluster, 'sidecar', strike, { recoveryMs: 10_000, isOwnerLost: false });
});

it('the concurrency slots of a killed sidecar are released after it restarts', async () => {
  const [other, mortal] = cluster.sidecars as [Sidecar, Sidecar];
  const call = (sidecar: Sidecar, thinkMs: number) =>
    sidecar.caller.call('slots-mortal', { 'x-provider-think-ms': String(thinkMs) });
  const open = Array.from({ length: SLOTS }, () => call(mortal, 60_000));
  await until(
    () => cluster.arrivedAt('slots-mortal').length,
    (calls) => calls === SLOTS,
  );
  expect((await call(other, 0)).status).toBe(429);
  await kill(mortal);
  await Promise.all(open);
  restart(mortal);
  await until(
    () => call(other, 0),
    ({ status }) => status === 200,
  );
});

it("a new owner recovers a killed owner's usage", async () => {
  const strike = ({ owner }: Parts) => kill(owner);
  await endure(cluster, 'killed', strike, { recoveryMs: 10_000, isOwnerLost: true });
});
