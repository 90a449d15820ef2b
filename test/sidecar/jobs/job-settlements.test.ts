import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { VirtualTime } from '../../../cli/simulate/virtual-time.ts';
import { JOB_LIFETIME_MS, MAX_OPEN_JOBS } from '../../../core/jobs/job.ts';
import type { JobStore } from '../../../core/jobs/job-store.ts';
import { TABLE_METRICS } from '../../../lib/runtime/full-tables.ts';
import { createInstruments } from '../../../lib/runtime/instruments.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import type { SettledCall } from '../../../sidecar/call/call-observer.ts';
import { JobSettlements } from '../../../sidecar/jobs/job-settlements.ts';
import { keyOf, sampleJob } from '../../core/jobs/sample-job.ts';
import { SILENT } from '../../silent-log.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { controlWorld, sqliteWorld } from './stores.ts';

useVirtualTime();

const ESTIMATE = 1_000;
const usageOf = (spendMicros: number) => () => [
  {
    usage: { inputTokens: 1, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 1 },
    tokens: { input: 1, cacheReads: 0, output: 1 },
    spendMicros,
  },
];

function createWorld() {
  const time = new VirtualTime(1e12, () => true);
  const reports: SettledCall[] = [];
  const observer = { settled: (call: SettledCall) => void reports.push(call) };
  const metrics = createInstruments(TABLE_METRICS, createTelemetry(time));
  const start = (store: JobStore) =>
    new JobSettlements({ store, observer, metrics, clock: time, log: SILENT });
  return { time, reports, metrics, start };
}

type Fault = 'none' | 'request lost' | 'reply lost';

/** Wraps a store to simulate an unreliable network. `open.calls` counts the requests in flight. */
function unreliable(store: JobStore, faults: Fault[], open: { calls: number }): JobStore {
  return new Proxy(store, {
    get:
      (target, method: keyof JobStore) =>
      async (...given: unknown[]) => {
        const fault = faults.shift() ?? 'none';
        open.calls += 1;
        try {
          const result = fault === 'request lost' || (await Reflect.apply(target[method], target, given));
          if (fault === 'none') return result;
          throw new Problem('UNAVAILABLE', fault);
        } finally {
          open.calls -= 1;
        }
      },
  });
}

const script = fc.record({
  faults: fc.array(fc.constantFrom<Fault>('none', 'request lost', 'reply lost'), { maxLength: 12 }),
  steps: fc.array(fc.constantFrom('origin', 'second', 'third', 'defer', 'turn', 'retry'), { maxLength: 8 }),
  actual: fc.constantFrom(0, 300, ESTIMATE, 5_000),
});

it("charges and reports a job's actual cost exactly once, even across processes and with lost messages", () =>
  fc.assert(
    fc.property(script, async ({ faults: drawn, steps, actual }) => {
      const { time, reports, start } = createWorld();
      const { store, corrections } = controlWorld(time);
      const [faults, open] = [[...drawn], { calls: 0 }];
      const connect = () => start(unreliable(store, faults, open));
      const processes = { origin: connect(), second: connect(), third: connect() };
      const reservation = { charged: [] as number[], reports: 0 };
      const held = [
        {
          settle: () => [reservation.charged.push(actual), reservation.reports++],
          defer: () => reservation.charged.push(ESTIMATE),
        },
      ];
      const retry = async () => {
        time.runUntil(time.wallMs() + 5_000);
        do await nextTurn();
        while (open.calls > 0);
      };
      processes.origin.open(keyOf(1), sampleJob('d', ESTIMATE), 0);
      const actions = {
        origin: () => processes.origin.settle(keyOf(1), usageOf(actual), held.pop()),
        second: () => processes.second.settle(keyOf(1), usageOf(actual)),
        third: () => processes.third.settle(keyOf(1), usageOf(actual)),
        defer: () => held.pop()?.defer(),
        turn: () => nextTurn(),
        retry,
      };
      for (const step of [...steps, 'origin'] as const) await actions[step]();
      for (let round = 0; round < drawn.length + 3; round++) await retry();
      const corrected = (await corrections()).reduce((sum, { units }) => sum + units, 0);
      expect(reservation.charged.map((charged) => charged + corrected)).toEqual([actual]);
      expect(reports.map(({ spendMicros }) => spendMicros)).toEqual(
        reservation.reports === 1 ? [] : [actual],
      );
      expect(await store.get(keyOf(1))).toBeUndefined();
    }),
    { numRuns: 300 },
  ));

it('settles an expired job at its estimated cost when the next job starts', async () => {
  const { time, reports, start } = createWorld();
  const { store } = sqliteWorld(time);
  await store.put(keyOf(1), sampleJob('old', ESTIMATE, time.wallMs() - JOB_LIFETIME_MS));
  expect(await start(store).hasRoom()).toBe(true);
  await settled();
  expect(reports.length).toBeGreaterThan(0);
  expect(reports).toMatchObject([{ id: 'old', estimated: true, spendMicros: ESTIMATE }]);
});

it('settles the earlier job at its estimated cost if the provider reuses a job id', async () => {
  const { time, reports, start } = createWorld();
  const late = start(sqliteWorld(time).store);
  late.open(keyOf(1), sampleJob('first'), 0);
  late.open(keyOf(1), sampleJob('second'), 0);
  late.settle(keyOf(1), usageOf(7));
  await late.close(1_000);
  expect(reports.map(({ id, spendMicros }) => [id, spendMicros])).toEqual([
    ['first', ESTIMATE],
    ['second', 7],
  ]);
});

/** A store that rejects requests, as an older control plane does. */
function refusing(): JobStore {
  const fail = () => Promise.reject(new Problem('UNAVAILABLE', 'no store'));
  const put = async () => ({ kind: 'refused', reason: 'no store' }) as const;
  return { put, capacity: fail, get: fail, close: fail, remember: fail, recall: fail };
}

it('without a store, settles a job whose call is still open, and reports the other jobs at shutdown', async () => {
  const { reports, start } = createWorld();
  const late = start(refusing());
  const ends: string[] = [];
  for (const [at, decision] of ['live', 'seen', 'unseen'].entries())
    late.open(keyOf(at), sampleJob(decision), 0);
  late.settle(keyOf(0), usageOf(7), { settle: () => ends.push('settle'), defer: () => ends.push('defer') });
  late.settle(keyOf(1), usageOf(7));
  await late.close(1_000);
  expect(ends).toEqual(['settle']);
  expect(reports.map(({ id, estimated }) => [id, estimated])).toEqual([
    ['seen', false],
    ['unseen', true],
  ]);
});

it('without a store, rejects new jobs once the in-memory limit is reached', async () => {
  const { reports, metrics, start } = createWorld();
  const late = start(refusing());
  for (let number = 1; number < MAX_OPEN_JOBS; number++) late.open(keyOf(number), sampleJob(`d${number}`), 0);
  expect(await late.hasRoom()).toBe(true);
  late.open(keyOf(0), sampleJob('last'), 0);
  expect([await late.hasRoom(), await late.stateOf(keyOf(1)), reports]).toEqual([false, 'open', []]);
  expect(metrics.tableFull.at({ table: 'jobs' }).value).toBe(1);
});
