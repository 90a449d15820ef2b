// How much CPU does the owner of a budget need for a busy sidecar, compared with another commit?
//
// Each side runs its own replicas and sidecars, under one budget for the fleet and one for each agent. Each sidecar
// makes a call every 10 s. Exits with 1 if this checkout needs more than half of the other's CPU.
// Run: make bench-owner-cpu BASE=COMMIT [SIDECARS=2000]. BASE may also be the folder of a built checkout.

import { setTimeout as pause } from 'node:timers/promises';
import { checkOut, ROOT } from './checkout.ts';
import { Rig, rateOf, type Sample } from './churn/rig.ts';
import { printCheck, printTable } from './report.ts';

const CALLS_PER_SECOND = 0.1;

/** The fraction of the fleet that is replaced each second, in each phase. The second is 20 of 10,000. */
const CHURNS = [0, 0.002];

/** The time until shares have grown and the JIT compilers are warm. */
const SETTLE_MS = 40_000;
const MEASURE_MS = 20_000;

const MAX_RATIO = 0.5;

const [base = '', count = '2000'] = process.argv.slice(2);
if (base === '' || !/^[1-9]\d*$/.test(count)) {
  console.error('usage: make bench-owner-cpu BASE=COMMIT [SIDECARS=2000]');
  process.exit(2);
}
const sidecars = Number(count);
const rows: string[][] = [];

/** Returns the owner's CPU for each of CHURNS, in microseconds per second and sidecar. */
async function measure(name: string, root: string): Promise<number[]> {
  const rig = await Rig.start({ sidecars, budget: 1_000_000, agentBudget: 500, root });
  await rig.fleet.start();
  const owner = await rig.owner();
  await rig.fleet.run(CALLS_PER_SECOND, 0);
  await pause(SETTLE_MS);
  const results: number[] = [];
  for (const churn of CHURNS) {
    await rig.fleet.run(CALLS_PER_SECOND, churn * sidecars);
    const before = await rig.sample();
    await pause(MEASURE_MS);
    const after = await rig.sample();
    const rate = (counter: (sample: Sample) => number | undefined): number => rateOf(before, after, counter);
    const micros = rate(({ replicaMicros }) => replicaMicros[owner]);
    results.push(micros / sidecars);
    const figures = [
      ...[rate(({ started }) => started), rate(({ allowed }) => allowed), micros / 10_000, micros / sidecars],
      ...[(after.replicaBytes[owner] ?? 0) / 2 ** 20, rate(({ etcdWrites }) => etcdWrites)],
    ];
    rows.push([name, ...figures.map((value) => value.toFixed(0))]);
  }
  await rig.kill();
  return results;
}

const before = await measure('base', checkOut(base));
const now = await measure('here', ROOT);
printTable(
  [`${sidecars} sidecars`, 'new/s', 'allowed/s', 'CPU %', 'us/s each', 'MiB', 'etcd writes/s'],
  rows,
);
for (const [at, churn] of CHURNS.entries()) {
  const ratio = (now[at] ?? 0) / (before[at] ?? 0);
  printCheck(
    ratio <= MAX_RATIO,
    `${churn === 0 ? 'without' : 'with'} churn: ${ratio.toFixed(2)} of the base's CPU`,
  );
}
