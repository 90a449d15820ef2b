import { randomBytes } from 'node:crypto';
import { beforeEach, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { COUNTERS_KEY } from '../../../operator/history/history-layout.ts';
import { addToJournal } from '../../../operator/history/journal.ts';
import { foldJournal } from '../../../operator/history/journal-fold.ts';
import { COUNTER_LIMITS } from '../../../operator/history/usage-counters.ts';
import { UsageExporter } from '../../../operator/history/usage-exporter.ts';
import { MAX_WRITE_BYTES, type Store } from '../../../operator/store/store.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { START_MS, sumOf } from './sample-sums.ts';

let store: Store;
let clock: VirtualClock;
let seq: number;

beforeEach(() => {
  clock = new VirtualClock(START_MS);
  [store, seq] = [createMemoryStore(clock), 0];
});

/** Starts an exporter, and returns a function that scrapes one of its metrics. */
function start(metric = 'spend', own = store) {
  const telemetry = createTelemetry(clock);
  const exporter = new UsageExporter(telemetry, {
    store: own,
    clock,
    log: SILENT,
  });
  return async () => {
    await exporter.refresh();
    return telemetry.snapshot().find(({ definition }) => definition.name.includes(metric))?.points ?? [];
  };
}

async function report(...sums: readonly Partial<HourSum>[]): Promise<void> {
  await addToJournal(
    store,
    [{ sender: 'a', seq: ++seq, sums: sums.map((sum) => sumOf(sum)) }],
    clock.wallMs(),
  );
}

it('a new series is 0 for a minute, and then has the same value at a replica that starts later', async () => {
  const scrape = start();
  await report({});
  clock.skip(60_000);
  expect(await scrape()).toMatchObject([{ value: 0 }]);
  clock.skip(30_000);
  const points = await scrape();
  expect(points).toMatchObject([{ value: 10 }]);
  await foldJournal(store, clock.wallMs());
  expect(await start()()).toEqual(points);
});

it('cached tokens are not counted as input', async () => {
  await report({ inputTokens: 100, cacheReadTokens: 60, cacheWriteTokens: 30, outputTokens: 5 });
  clock.skip(HOUR_MS);
  const pairs = (await start('tokens')()).map(({ labels, value }) => [labels.direction, value]);
  expect(Object.fromEntries(pairs)).toEqual({ input: 10, cache_read: 60, cache_write: 30, output: 5 });
});

it('an idle series frees its room, and returns as a new series', async () => {
  await report(...Array.from({ length: COUNTER_LIMITS.perNamespace }, (_, at) => ({ agent: `a${at}` })));
  clock.skip(COUNTER_LIMITS.idleMs + 1_000);
  await report({ agent: 'a0' });
  expect(await start()()).toMatchObject([{ labels: { agent: 'a0', since: String(clock.wallMs() / 1_000) } }]);
});

it('too many names lose no spend, and one namespace leaves room for others', async () => {
  await report(...Array.from({ length: 2_100 }, (_, at) => ({ model: `m${at}` })));
  await report(...Array.from({ length: 1_600 }, (_, at) => ({ namespace: `n${at}` })));
  clock.skip(HOUR_MS);
  const points = await start()();
  expect(points).toHaveLength(COUNTER_LIMITS.total + 1);
  expect(points.reduce((sum, { value }) => sum + Number(value), 0)).toBe(37_000);
  const agentIn = (name: string) =>
    points.findLast(({ labels }) => labels.agent_namespace === name)?.labels.agent;
  expect(['team', 'n0', 'n1200', 'other'].map(agentIn)).toEqual(['other', 'coder', 'other', 'other']);
});

it('counters with long, random names leave half of a write for the marks', async () => {
  const random = (length: number): string => randomBytes(length).toString('base64').slice(0, length);
  const row = () => ({ namespace: random(54), agent: random(60), model: random(128), outputTokens: 1 });
  await report(...Array.from({ length: COUNTER_LIMITS.total }, row));
  await foldJournal(store, clock.wallMs());
  expect((await store.read(COUNTERS_KEY)).entries[0]?.value.length).toBeLessThan(MAX_WRITE_BYTES / 2);
});

it('exports nothing while the store fails, and then continues', async () => {
  const failing = { ...store };
  const scrape = start('spend', failing);
  await report({});
  clock.skip(HOUR_MS);
  await scrape();
  failing.read = () => Promise.reject(new Problem('UNAVAILABLE', 'etcd is unavailable'));
  expect(await scrape()).toEqual([]);
  failing.read = store.read;
  expect(await scrape()).toMatchObject([{ value: 10 }]);
});
