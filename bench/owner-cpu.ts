// How much CPU does the owner of a budget need for a busy sidecar, compared with another commit?
//
// Each side runs its own replicas and sidecars, under one budget for the fleet and one for each agent. Each sidecar
// makes a call every 10 s. Both sides run at the same time, so that other load on the machine slows them alike. Exits
// with 1 if this checkout needs more than half of the other's CPU without churn.
// Run: make bench-owner-cpu BASE=COMMIT [SIDECARS=2000]. BASE may also be the folder of a built checkout.

import { setTimeout as pause } from 'node:timers/promises';
import { checkOut, ROOT } from './checkout.ts';
import { Rig, rateOf, type Sample } from './churn/rig.ts';
import { printCheck, printTable } from './report.ts';

const CALLS_PER_SECOND = 0.1;

/** The fraction of the fleet that is replaced each second, in each phase. The second is 20 of 10,000. */
const CHURNS = [0, 0.002];

/** The time until shares have grown and the JIT compilers are warm. */
const SETTLE_MS = 100_000;
const MEASURE_MS = 20_000;

const MAX_RATIO = 0.5;

/** The run is valid if this fraction of the intended calls is allowed. */
const MIN_PACE = 0.9;

const [base = '', count = '2000'] = process.argv.slice(2);
if (base === '' || !/^[1-9]\d*$/.test(count)) {
  console.error('usage: make bench-owner-cpu BASE=COMMIT [SIDECARS=2000]');
  process.exit(2);
}
const sidecars = Number(count);

async function start(name: string, root: string) {
  const rig = await Rig.start({ sidecars, budget: 1_000_000, agentBudget: 500, root });
  await rig.fleet.start();
  return { name, rig, owner: await rig.owner() };
}

async function measure({ name, rig, owner }: Awaited<ReturnType<typeof start>>, churn: number) {
  await rig.fleet.run(CALLS_PER_SECOND, churn * sidecars);
  await pause(churn === 0 ? SETTLE_MS : 0);
  const before = await rig.sample();
  await pause(MEASURE_MS);
  const after = await rig.sample();
  const rate = (counter: (sample: Sample) => number | undefined): number => rateOf(before, after, counter);
  const micros = rate(({ replicaMicros }) => replicaMicros[owner]);
  const allowed = rate((sample) => sample.allowed);
  const figures = [
    ...[rate(({ started }) => started), allowed, micros / 10_000, micros / sidecars],
    ...[(after.replicaBytes[owner] ?? 0) / 2 ** 20, rate(({ etcdWrites }) => etcdWrites)],
  ];
  return { micros, allowed, row: [name, ...figures.map((value) => value.toFixed(0))] };
}

const [theirs, ours] = await Promise.all([start('base', checkOut(base)), start('here', ROOT)]);
for (const churn of CHURNS) {
  const [before, now] = await Promise.all([measure(theirs, churn), measure(ours, churn)]);
  const headings = ['new/s', 'allowed/s', 'CPU %', 'us/s each', 'MiB', 'etcd writes/s'];
  printTable([`${sidecars} sidecars`, ...headings], [before.row, now.row]);
  const ratio = now.micros / before.micros;
  const allowed = Math.min(before.allowed, now.allowed);
  printCheck(allowed >= MIN_PACE * CALLS_PER_SECOND * sidecars, 'both fleets made their calls');
  const result = `${ratio.toFixed(2)} of the base's CPU`;
  if (churn === 0) printCheck(ratio <= MAX_RATIO, `without churn: ${result}`);
  else console.log(`-      with churn: ${result}; not checked`);
}
await Promise.all([theirs.rig.kill(), ours.rig.kill()]);
