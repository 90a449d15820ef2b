// Does a pod's life write the same number of bytes to etcd in a small and in a large fleet?
//
// Each sidecar makes one call, so it has a share of the fleet's budget. The bytes that the idle fleet writes are
// subtracted. Exits with 1 if the results differ by more than a factor of two.
// Run: make bench-pod-bytes [SIDECARS='1000 10000']

import { setTimeout as pause } from 'node:timers/promises';
import { Rig, rateOf, type Sample } from './churn/rig.ts';
import { printCheck, printTable } from './report.ts';

const COUNTS = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [1_000, 10_000];

/** The sidecars that are replaced each second. */
const CHURN = 20;

/** The time until the writes of the previous phase are done. */
const SETTLE_MS = 15_000;
const MEASURE_MS = 30_000;

const MAX_FACTOR = 2;

async function measure(rig: Rig, churn: number) {
  await rig.fleet.run(0, churn);
  await pause(SETTLE_MS);
  const before = await rig.sample();
  await pause(MEASURE_MS);
  const after = await rig.sample();
  const rate = (name: keyof Sample): number => rateOf(before, after, (sample) => Number(sample[name]));
  return { lives: rate('ended'), bytes: rate('etcdWrittenBytes'), writes: rate('etcdWrites') };
}

const rows: string[][] = [];
const results: number[] = [];
for (const sidecars of COUNTS) {
  const rig = await Rig.start({ sidecars, budget: 1_000_000 });
  await rig.fleet.start();
  const idle = await measure(rig, 0);
  const { lives, bytes, writes } = await measure(rig, CHURN);
  await rig.kill();
  const bytesPerLife = (bytes - idle.bytes) / lives;
  results.push(bytesPerLife);
  rows.push([
    ...[sidecars, lives, idle.bytes, bytes, bytesPerLife].map((value) => value.toFixed(0)),
    ((writes - idle.writes) / lives).toFixed(1),
  ]);
}
printTable(['sidecars', 'lives/s', 'idle bytes/s', 'bytes/s', 'bytes a life', 'writes a life'], rows);
const factor = Math.max(...results) / Math.min(...results);
printCheck(
  factor >= 1 && factor <= MAX_FACTOR,
  `the bytes of a life differ by a factor of ${factor.toFixed(2)}`,
);
