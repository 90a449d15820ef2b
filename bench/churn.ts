// Do the books, etcd and the replicas' memory hold while sidecars come and go?
//
// A fleet shares one budget in dollars, and its owner restarts gracefully after a third of the time. At the end all
// sidecars shut down, so the budget must count exactly what they spent. Exits with 1 if a check fails.
// Run: make bench-churn [SIDECARS=10000] [CHURN=20] [MINUTES=30] [CALL_EVERY=60] [BUDGET=DOLLARS]

import { readFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { parse } from 'yaml';
import { ROOT } from './checkout.ts';
import { Rig, rateOf, type Sample } from './churn/rig.ts';
import { CALL_MICROS } from './fleet.ts';
import { printCheck } from './report.ts';

const MIB = 2 ** 20;

/** A quarter of etcd's default quota. */
const MAX_ETCD_BYTES = 512 * MIB;

/** etcd keeps up to ten minutes of history, so its size is only expected to be steady in a run of this length. */
const STEADY_MINUTES = 30;

/** etcd's file counts as steady if it grows by at most this factor in the last third of the run. */
const STEADY_GROWTH = 1.1;

/** The run is valid if the generators achieve this fraction of the requested churn. */
const MIN_PACE = 0.95;

/** The number of rows in the table. It is a multiple of 3. */
const ROWS = 15;

/** The time after the last exit in which a late write-off would appear. */
const SETTLE_MS = 15_000;

const HEADINGS = [
  ...['minute', 'calls/s', 'denied', 'new/s', 'first failed', 'replicas CPU %', 'replicas MiB'],
  ...['etcd CPU %', 'writes/s', 'KB/s', 'etcd MiB', 'load CPU %', 'load'],
];

const { values } = parseArgs({
  options: {
    sidecars: { type: 'string', default: '2000' },
    churn: { type: 'string', default: '20' },
    minutes: { type: 'string', default: '3' },
    'call-every': { type: 'string', default: '10' },
    budget: { type: 'string', default: '1000000' },
  },
});

function readOption(name: keyof typeof values): number {
  const value = Number(values[name]);
  if (value > 0 && Number.isFinite(value)) return value;
  console.error(`--${name} must be a positive number, not "${values[name]}"`);
  process.exit(2);
}

function printRow(cells: readonly string[]): void {
  console.log(cells.map((cell, at) => cell.padStart(HEADINGS[at]?.length ?? 0)).join('  '));
}

function toRow(startMs: number, before: Sample, after: Sample): string[] {
  const rate = (counter: (sample: Sample) => number | undefined): string =>
    rateOf(before, after, counter).toFixed(0);
  const percent = (micros: (sample: Sample) => number | undefined): string =>
    (rateOf(before, after, micros) / 10_000).toFixed(0);
  return [
    ((after.atMs - startMs) / 60_000).toFixed(1),
    rate(({ made }) => made),
    `${after.denied - before.denied}`,
    rate(({ started }) => started),
    `${after.failedFirstCalls - before.failedFirstCalls}`,
    after.replicaMicros.map((_, at) => percent(({ replicaMicros }) => replicaMicros[at])).join(', '),
    after.replicaBytes.map(toMib).join(', '),
    percent(({ etcdMicros }) => etcdMicros),
    rate(({ etcdWrites }) => etcdWrites),
    rate(({ etcdWrittenBytes }) => etcdWrittenBytes / 1_000),
    toMib(after.etcdBytes),
    percent(({ loadMicros }) => loadMicros),
    loadavg()[0]?.toFixed(1) ?? '',
  ];
}

function toMib(bytes: number): string {
  return (bytes / MIB).toFixed(0);
}

function toDollars(micros: number): string {
  return `$${(micros / 1e6).toFixed(2)}`;
}

/** The default memory limit of a replica in the chart. */
function chartLimitBytes(): number {
  const { memory } = parse(readFileSync(join(ROOT, 'helm/flyball/values.yaml'), 'utf8')).resources.limits;
  return Number.parseFloat(memory) * (memory.endsWith('Gi') ? 1_024 * MIB : MIB);
}

const sidecars = readOption('sidecars');
const churn = readOption('churn');
const minutes = readOption('minutes');
const callEvery = readOption('call-every');
const budget = readOption('budget');

console.log(
  `${sidecars} sidecars under a budget of $${budget}, each with a call every ${callEvery} s; ${churn} replaced each second`,
);
const rig = await Rig.start({ sidecars, budget });
await rig.fleet.start();
await rig.fleet.run(1 / callEvery, churn);

const first = await rig.sample();
let last = first;
let steadyBytes = 0;
printRow(HEADINGS);
for (let row = 1; row <= ROWS; row++) {
  await pause(Math.max(0, first.atMs + (minutes * 60_000 * row) / ROWS - performance.now()));
  const sample = await rig.sample();
  printRow(toRow(first.atMs, last, sample));
  last = sample;
  if (row === (2 * ROWS) / 3) steadyBytes = sample.etcdBytes;
  if (row !== ROWS / 3) continue;
  console.log('the owner restarts');
  await rig.restartOwner();
}

const total = await rig.fleet.close();
await pause(SETTLE_MS);
const { counted, writtenOff, writeOffs } = await rig.books();
const missing = await rig.missing();
const spent = total.allowed * CALL_MICROS;
const replaced = rateOf(first, last, ({ started }) => started);
const [peakBytes, limitBytes] = [rig.peakBytes, chartLimitBytes()];
await rig.kill();

console.log(`denied: ${total.denied} of ${total.made} calls`);
console.log(
  `failed first calls: ${first.failedFirstCalls} of ${first.started} while the fleet started, ` +
    `${total.failedFirstCalls - first.failedFirstCalls} of ${total.started - first.started} afterwards`,
);
printCheck(replaced >= MIN_PACE * churn, `churn: ${replaced.toFixed(1)} sidecars replaced each second`);
printCheck(missing === 0, `every exit was reported: ${missing} sidecars are missing`);
printCheck(spent <= Math.min(counted, budget * 1e6), `nothing over: ${toDollars(spent)} spent`);
printCheck(
  counted === spent + writtenOff,
  `nothing unexplained: ${toDollars(counted)} counted, ${toDollars(counted - spent - writtenOff)} unexplained`,
);
printCheck(
  writeOffs === 0,
  `no write-off for ${total.ended} clean exits: ${writeOffs}, ${toDollars(writtenOff)}`,
);
printCheck(
  last.etcdBytes < MAX_ETCD_BYTES,
  `etcd below ${toMib(MAX_ETCD_BYTES)} MiB: ${toMib(last.etcdBytes)} MiB`,
);
const growth = `etcd steady: from ${toMib(steadyBytes)} to ${toMib(last.etcdBytes)} MiB in the last third`;
if (minutes >= STEADY_MINUTES) printCheck(last.etcdBytes <= STEADY_GROWTH * steadyBytes, growth);
else console.log(`-      ${growth}; not checked in a run of under ${STEADY_MINUTES} minutes`);
printCheck(
  peakBytes <= limitBytes,
  `replicas within ${toMib(limitBytes)} MiB: ${toMib(peakBytes)} MiB at most`,
);
