// Sidecars and replicas in virtual time. Reports and replies are dropped, delayed and duplicated; writes fail before or
// after they happen; replicas crash, and compact history concurrently.

import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { readUsage } from '../../../lib/wire/usage-message.ts';
import { OPEN_PREFIX } from '../../../operator/history/history-layout.ts';
import { JournalReader } from '../../../operator/history/journal.ts';
import { foldJournal, type PieceRooms, ROOMS } from '../../../operator/history/journal-fold.ts';
import { UsageIntake } from '../../../operator/history/replica-history.ts';
import { StoredHistory } from '../../../operator/history/stored-history.ts';
import { readCounters } from '../../../operator/history/usage-counters.ts';
import type { Store } from '../../../operator/store/store.ts';
import { UsageOutbox } from '../../../sidecar/control/usage-reporter.ts';
import { randomFrom } from '../../core/workloads.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { EVER, grouped, START_MS, sorted, sumOf } from './sample-sums.ts';

const STEPS = 400;
const room = { rows: 6, bytes: 10_000 };
const SMALL: PieceRooms = { ...ROOMS, hour: room, day: room };

type Sidecar = {
  readonly namespace: string;
  readonly instance: string;
  readonly sums: HourSum[];
  readonly outbox: UsageOutbox;
};

class World {
  readonly used: HourSum[] = [];
  readonly sound = createMemoryStore(createClock());
  readonly random: () => number;
  readonly #rooms: PieceRooms | undefined;
  readonly #store: Store = { ...this.sound, write: (...given) => this.#write(...given) };
  readonly #intakes = [this.#start(), this.#start()];
  /** Two namespaces have sidecars with the same instance id. */
  readonly #sidecars = ['a/1', 'a/2', 'b/1'].map((name): Sidecar => {
    const [sums, [namespace = '', instance = '']] = [[] as HourSum[], name.split('/')];
    return { namespace, instance, sums, outbox: new UsageOutbox(() => sums.splice(0)) };
  });
  /** Messages in transit. */
  readonly #network: (() => void)[] = [];
  #wallMs = START_MS;
  #faults = 0.3;

  constructor(seed: number, rooms?: PieceRooms) {
    this.random = randomFrom(seed);
    this.#rooms = rooms;
  }

  /** The steps add up to about three days. */
  async step(): Promise<void> {
    this.#wallMs += Math.floor((this.random() * HOUR_MS) / 2.5);
    const chance = this.random();
    if (chance < 0.25) this.#use(this.#pick(this.#sidecars));
    else if (chance < 0.5) this.#send(this.#pick(this.#sidecars));
    else if (chance < 0.78) this.#deliver();
    else if (chance < 0.8) this.#intakes[Math.floor(this.random() * 2)] = this.#start();
    else if (chance < 0.94) await Promise.allSettled(this.#intakes.map((intake) => intake.write()));
    else await Promise.allSettled([this.fold(), this.fold()]);
  }

  fold(): Promise<void> {
    this.#wallMs += 60_000;
    return foldJournal(this.#store, this.#wallMs, this.#rooms);
  }

  /** Runs until every report is acknowledged. */
  async heal(): Promise<void> {
    this.#faults = 0;
    while (this.#sidecars.some(({ outbox }) => outbox.next(this.#wallMs) !== undefined)) {
      for (const sidecar of this.#sidecars) this.#send(sidecar);
      while (this.#network.length > 0) this.#deliver();
      for (const intake of this.#intakes) await intake.write();
    }
  }

  #use({ namespace, sums }: Sidecar): void {
    const sum = sumOf({
      namespace,
      hourMs: this.#wallMs - (this.#wallMs % HOUR_MS),
      agent: this.#pick(['x', 'y', 'z']),
      session: this.#pick(['1', '2', '3']),
      spendMicros: Math.floor(this.random() * 10 ** 6),
    });
    this.used.push(sum);
    sums.push(sum);
  }

  #send(sidecar: Sidecar): void {
    const message = sidecar.outbox.next(this.#wallMs);
    if (message === undefined) return;
    const stored = (): void => void this.#network.push(() => sidecar.outbox.stored(message.seq));
    this.#network.push(() => this.#pick(this.#intakes).enqueue(sidecar, readUsage(message), stored));
  }

  #deliver(): void {
    const at = Math.floor(this.random() * this.#network.length);
    const [message] = this.#isFaulty() ? this.#network.slice(at) : this.#network.splice(at, 1);
    if (!this.#isFaulty()) message?.();
  }

  async #write(...given: Parameters<Store['write']>): ReturnType<Store['write']> {
    const failure = new Problem('UNAVAILABLE', 'etcd does not answer');
    if (this.random() < this.#faults / 3) throw failure;
    const written = await this.sound.write(...given);
    if (this.random() < this.#faults / 2) throw failure;
    return written;
  }

  #start(): UsageIntake {
    return new UsageIntake(this.#store, { wallMs: () => this.#wallMs });
  }

  #isFaulty(): boolean {
    return this.random() < this.#faults;
  }

  #pick<Each>(list: readonly Each[]): Each {
    return list[Math.floor(this.random() * list.length)] as Each;
  }
}

/** Asserts throughout that displayed usage never decreases or exceeds actual usage, even during compaction. */
async function play(world: World): Promise<StoredHistory> {
  const reader = new StoredHistory(world.sound);
  let shown = 0;
  for (let step = 0; step < STEPS; step++) {
    const [, [total]] = await Promise.all([world.step(), reader.query({ ...EVER, by: [] })]);
    expect(total?.calls ?? 0).toBeGreaterThanOrEqual(shown);
    shown = total?.calls ?? 0;
    expect(shown).toBeLessThanOrEqual(world.used.length);
  }
  await world.heal();
  return reader;
}

describe('under message loss, duplication and failures', () => {
  const seeds = [0, 1].map((at) => 10 * Number(process.env.SEED ?? 1) + at);

  it.each(seeds)('every sum is counted once, under the correct hour and names (seed %i)', async (seed) => {
    const world = new World(seed);
    const reader = await play(world);
    const by = ['hourMs', 'namespace', 'agent', 'session'] as const;
    expect(sorted(await reader.query({ ...EVER, by }))).toEqual(grouped(world.used, by));
    await world.fold();
    expect(sorted(await new StoredHistory(world.sound).query({ ...EVER, by }))).toEqual(
      grouped(world.used, by),
    );
  });

  it.each(seeds.slice(0, 1))(
    'the spend counters never decrease, and add up to the spend (seed %i)',
    async (seed) => {
      const world = new World(seed);
      const seen = new Map<string, number>();
      const scrape = async (): Promise<void> => {
        const open = await world.sound.read(OPEN_PREFIX);
        const counters = await readCounters(open, (await new JournalReader().read(open)).entries);
        for (const { namespace, names, sinceMs, value } of counters.filter(
          ({ metric }) => metric === 'spend',
        )) {
          const series = `${namespace} ${names} ${sinceMs}`;
          expect(value).toBeGreaterThanOrEqual(seen.get(series) ?? 0);
          seen.set(series, value);
        }
      };
      for (let step = 0; step < STEPS; step++) await world.step().then(scrape);
      await world.heal().then(scrape);
      expect([...seen.values()].reduce((a, b) => a + b)).toBe(grouped(world.used, [])[0]?.spendMicros);
    },
  );

  it.each(seeds)("each agent's total is preserved, however small the size limit (seed %i)", async (seed) => {
    const world = new World(seed, SMALL);
    const reader = await play(world);
    await world.fold();
    const by = ['namespace', 'agent'] as const;
    expect(sorted(await reader.query({ ...EVER, by }))).toEqual(grouped(world.used, by));
  });
});
