// How much load does a sidecar put on its control replica and on etcd?
//
// Connects many sidecars, each with its own stream, first idle and then with the traffic patterns below. Sidecars are
// replaced throughout. They share one core, so they may make fewer calls than a pattern specifies: compare only rows
// with similar `calls/s`.
// Run: npm run build, then npx --no-install node bench/sidecars.ts [COUNT...]

import { setTimeout as pause } from 'node:timers/promises';
import { ChurningFleet } from './churning-fleet.ts';
import type { Habit } from './fleet.ts';
import { type Control, startControl } from './peers/control.ts';
import { pinLoad, SUBJECT_CORE } from './pinned-process.ts';
import { printTable } from './report.ts';

const COUNTS = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [200, 500, 2_000];

/** The time until shares are leased and the JIT compilers are warm. */
const SETTLE_MS = 5_000;
const MEASURE_MS = 5_000;

/** Calls per second that a sidecar gets from a saturated limit, and calls per second that it wants. */
const HOT_SHARE = 3;
const HOT_WANTED = 10;
const KEYS = 4;

/** The fraction of the sidecars that is replaced each second. */
const CHURN = 0.002;

const KIB = 1_024;

type Phase = Habit & { readonly name: string };

const PHASES: readonly Phase[] = [
  { name: 'no calls', callsPerSecond: 0, lastsMs: 0, next: () => ({}) },
  {
    name: 'a call of 1 s each 2 s',
    callsPerSecond: 0.5,
    lastsMs: 1_000,
    next: () => ({ kind: 'LLM' }),
  },
  {
    name: 'the same, slots',
    callsPerSecond: 0.5,
    lastsMs: 1_000,
    next: () => ({ kind: 'LLM', model: 'slots' }),
  },
  ...['own', 'one'].map((model) => ({
    name: `the same, ${model} budget`,
    callsPerSecond: 0.5,
    lastsMs: 1_000,
    next: () => ({ kind: 'LLM', model }) as const,
  })),
  { name: 'hot limit, 1 key', callsPerSecond: HOT_WANTED, lastsMs: 0, next: () => ({ kind: 'Tool' }) },
  {
    name: `hot limit, ${KEYS} keys`,
    callsPerSecond: HOT_WANTED,
    lastsMs: 0,
    next: () => ({ kind: 'HTTP', user: `u${Math.floor(Math.random() * KEYS)}` }),
  },
];

function policiesFor(count: number): string {
  return `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  limits:
  - {name: slow, match: {kinds: [LLM], models: [m]}, per: [agent], unit: Requests, rates: [{limit: 3600, window: 1h}]}
  - {name: slots, match: {kinds: [LLM], models: [slots]}, per: [agent], unit: Concurrency, max: 10}
  - {name: own, match: {kinds: [LLM], models: [own]}, per: [agent], unit: Requests, budget: {limit: 1000000, period: Month}}
  - {name: one, match: {kinds: [LLM], models: [one]}, unit: Requests, budget: {limit: 1000000000, period: Month}}
  - {name: hot, match: {kinds: [Tool]}, unit: Requests, rates: [{limit: ${HOT_SHARE * count}, window: 1s}]}
  - {name: keys, match: {kinds: [HTTP]}, per: [user], unit: Requests, rates: [{limit: ${(HOT_SHARE * count) / KEYS}, window: 1s}]}
`;
}

/** Reads the figures that need no request to the replica. */
function readAtOnce(control: Control, fleet: ChurningFleet) {
  const { user, system } = process.cpuUsage();
  return {
    atMs: performance.now(),
    cpuMicros: control.cpuMicros(),
    loadMicros: user + system,
    ...fleet.counts,
  };
}

/** A busy replica responds seconds late, so its counters are measured over their own interval. */
async function measure(control: Control, fleet: ChurningFleet, count: number) {
  const countedBefore = await control.counts();
  const before = readAtOnce(control, fleet);
  await pause(MEASURE_MS);
  const after = readAtOnce(control, fleet);
  const counted = await control.counts();
  const countedSeconds = (performance.now() - before.atMs) / 1_000;
  const perSecond = (what: keyof typeof after): number =>
    ((after[what] - before[what]) * 1_000) / (after.atMs - before.atMs);
  return {
    calls: perSecond('made'),
    allowed: perSecond('allowed'),
    alone: perSecond('alone'),
    cpuPercent: perSecond('cpuMicros') / 10_000,
    microsEach: perSecond('cpuMicros') / count,
    reportsEach: (counted.reports - countedBefore.reports) / countedSeconds / count,
    etcdWrites: (counted.etcdWrites - countedBefore.etcdWrites) / countedSeconds,
    loadPercent: perSecond('loadMicros') / 10_000,
  };
}

async function measureCount(count: number): Promise<void> {
  const control = await startControl(SUBJECT_CORE, policiesFor(count));
  const emptyBytes = control.residentBytes();
  pinLoad();
  const fleet = new ChurningFleet('agent', [control.address]);
  await fleet.start(count);
  const rows: string[][] = [];
  for (const { name, ...habit } of PHASES) {
    fleet.run(habit, CHURN * count);
    await pause(SETTLE_MS);
    const found = await measure(control, fleet, count);
    rows.push([
      name,
      ...[found.calls, found.allowed, found.alone].map((calls) => calls.toFixed(0)),
      found.cpuPercent.toFixed(1),
      found.microsEach.toFixed(0),
      ((control.residentBytes() - emptyBytes) / KIB / count).toFixed(0),
      found.reportsEach.toFixed(2),
      found.etcdWrites.toFixed(1),
      found.loadPercent.toFixed(0),
    ]);
  }
  printTable(
    [
      ...[`${count} sidecars`, 'calls/s', 'allowed/s', 'alone/s'],
      ...['CPU %', 'us/s each', 'KiB each', 'reports/s each', 'etcd writes/s', 'load CPU %'],
    ],
    rows,
  );
  await fleet.close();
  await control.stop();
}

for (const count of COUNTS) await measureCount(count);
process.exit(0);
