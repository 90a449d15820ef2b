// What does the usage history cost a control plane? A month of 50 and of 10,000 agents on a real etcd, in virtual time.

import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { DAY_MS } from '../core/history/coarse-sums.ts';
import { AMOUNTS, HOUR_MS, type HourSum, NO_AMOUNTS } from '../core/history/hour-sum.ts';
import { createClock } from '../lib/runtime/clock.ts';
import { USAGE_PREFIX } from '../operator/history/history-layout.ts';
import { FOLD_MS, foldJournal } from '../operator/history/journal-fold.ts';
import { UsageIntake } from '../operator/history/replica-history.ts';
import { StoredHistory } from '../operator/history/stored-history.ts';
import { createEtcdStore } from '../operator/store/etcd-store.ts';
import type { Store } from '../operator/store/store.ts';
import { startEtcd } from './peers/etcd.ts';

const START_MS = Date.UTC(2026, 0, 1);
const DAYS = 31;

/** The calls that every agent makes each hour, in a new session: two models and a tool. */
const CALLED = [
  { model: 'gpt-5', tool: 'unknown', upstream: 'openai' },
  { model: 'claude-sonnet-4-5', tool: 'unknown', upstream: 'anthropic' },
  { model: 'unknown', tool: 'search', upstream: 'tools' },
];

class Fleet {
  wallMs = START_MS;
  spendMicros = 0;
  readonly written = { bytes: 0, writes: 0 };
  readonly store: Store;
  readonly #agents: readonly { namespace: string; instance: string; agent: string; user: string }[];
  readonly #intake: UsageIntake;
  #sessions: readonly string[] = [];
  #seq = 0;

  constructor(agents: number, store: Store) {
    const write: Store['write'] = (conditions, changes) => {
      this.written.writes += 1;
      for (const change of changes) this.written.bytes += change.kind === 'put' ? change.value.length : 0;
      return store.write(conditions, changes);
    };
    this.store = { ...store, write };
    this.#intake = new UsageIntake(this.store, { wallMs: () => this.wallMs });
    this.#agents = Array.from({ length: agents }, (_, at) => ({
      namespace: `team-${Math.floor(at / 100)}`,
      instance: randomUUID(),
      agent: `agent-${randomUUID().slice(0, 8)}`,
      user: `user-${at % 500}@example.com`,
    }));
  }

  beginHour(wallMs: number): void {
    this.wallMs = wallMs;
    this.#sessions = this.#agents.map(() => randomUUID());
  }

  /** Each sidecar reports up to `calls` calls of each kind. `entries` is the minimum number of journal entries. */
  async report(calls: number, entries = 1): Promise<void> {
    const [seq, hourMs] = [++this.#seq, this.wallMs - (this.wallMs % HOUR_MS)];
    const perEntry = Math.min(300, Math.ceil(this.#agents.length / entries));
    for (const [at, sidecar] of this.#agents.entries()) {
      const names = {
        ...sidecar,
        hourMs,
        session: this.#sessions[at] ?? '',
        labels: '',
        claims: '',
        tags: '',
        project: '',
        client: '',
      };
      const sums = CALLED.map(
        (called): HourSum => ({ ...names, ...called, ...this.#draw(calls, called.model) }),
      );
      this.#intake.enqueue(sidecar, { seq, sums }, () => undefined);
      if ((at + 1) % perEntry === 0) await this.#intake.write();
    }
    await this.#intake.write();
  }

  #draw(most: number, model: string): typeof NO_AMOUNTS {
    const calls = Math.ceil(Math.random() * most);
    const each = (units: number): number =>
      model === 'unknown' ? 0 : Math.floor(calls * units * Math.random());
    const amounts = {
      ...NO_AMOUNTS,
      calls,
      inputTokens: each(20_000),
      outputTokens: each(1_000),
      spendMicros: each(50_000),
    };
    this.spendMicros += amounts.spendMicros;
    return amounts;
  }
}

/**
 * Simulates a month. For days whose hourly rows will be merged, the large fleet reports all usage in a single hour.
 * That stores the same number of rows in a tenth of the time.
 */
async function playMonth(fleet: Fleet, isLarge: boolean): Promise<void> {
  for (let hour = 0; hour < DAYS * 24; hour++) {
    const isJoined = isLarge && hour < (DAYS - 2) * 24;
    if (isJoined && hour % 24 !== 12) continue;
    fleet.beginHour(START_MS + hour * HOUR_MS);
    await fleet.report(isJoined ? 2_400 : 100);
    await foldJournal(fleet.store, fleet.wallMs);
  }
}

/** Two replicas write an entry every 1.5 s each. Small fleets report every 2 s, the large one every 30 s. */
async function measureWrites(fleet: Fleet, isLarge: boolean): Promise<string> {
  const [rounds, before] = [4, { ...fleet.written }];
  for (let round = 0; round < rounds; round++) {
    fleet.wallMs += FOLD_MS;
    for (let at = 0; at < (isLarge ? 1 : 15); at++) await fleet.report(3, isLarge ? 40 : 3);
    await foldJournal(fleet.store, fleet.wallMs);
  }
  const perS = (name: 'bytes' | 'writes'): number =>
    (1_000 * (fleet.written[name] - before[name])) / (rounds * FOLD_MS);
  return `${perS('writes').toFixed(1)} writes and ${(perS('bytes') / 1_000).toFixed(1)} kB a second`;
}

function heapMb(): number {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  return process.memoryUsage().heapUsed / 1e6;
}

async function measureQueries(fleet: Fleet): Promise<string> {
  const [reader, before] = [new StoredHistory(fleet.store), heapMb()];
  const month = { fromMs: START_MS, toMs: START_MS + DAYS * DAY_MS, by: ['namespace', 'agent'] } as const;
  const tookMs: number[] = [];
  for (const _ of ['first', 'again']) {
    const startMs = performance.now();
    const rows = await reader.query(month);
    tookMs.push(Math.round(performance.now() - startMs));
    if (rows.reduce((sum, row) => sum + row.spendMicros, 0) !== fleet.spendMicros)
      throw new Error('the total is wrong');
  }
  const keptMb = heapMb() - before;
  const agents = (await reader.query(month)).length;
  return `${agents} agents of the month in ${tookMs.join(' ms, again in ')} ms, ${keptMb.toFixed(0)} MB kept for the next`;
}

for (const agents of [50, 10_000]) {
  const data = mkdtempSync(join(tmpdir(), 'flyball-history-'));
  const etcd = await startEtcd(data);
  const store = createEtcdStore({
    address: { urls: [new URL(etcd.url)] },
    clock: createClock(),
    historyMs: 10_000,
  });
  try {
    const [fleet, isLarge] = [new Fleet(agents, store), agents > 1_000];
    await playMonth(fleet, isLarge);
    const writes = await measureWrites(fleet, isLarge);
    const { entries } = await store.read(USAGE_PREFIX);
    const storedMb = entries.reduce((sum, { value }) => sum + value.length, 0) / 1e6;
    const series = agents * CALLED.length * AMOUNTS.length;
    console.log(`${agents} agents: ${storedMb.toFixed(1)} MB in ${entries.length} keys; ${writes}`);
    console.log(
      `  ${await measureQueries(fleet)}; at most ${Math.round(process.resourceUsage().maxRSS / 1_000)} MB resident`,
    );
    console.log(`  Prometheus would need ${series} series an hour, ${series * DAYS * 24} in the month`);
  } finally {
    await store.close();
    await etcd.stop();
    rmSync(data, { recursive: true });
  }
}
