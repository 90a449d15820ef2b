// How the limits of all replicas stand, at any of them. They tell each other in etcd below /flyball/v1/page/, and only when asked:
//
//   ask            written by a replica at which somebody looks
//   limits/NAME    the answer of a replica. Deleted by whoever asks once that is no member any more.

import { setTimeout as pause } from 'node:timers/promises';
import type { KeyView, MostUsed } from '../../core/view/limit-view.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import { pack, unpack } from '../history/packed.ts';
import { type Entry, isAsRead, KEY_PREFIX, type Store } from '../store/store.ts';

const ASK_KEY = `${KEY_PREFIX}v1/page/ask`;
const LIMITS_PREFIX = `${KEY_PREFIX}v1/page/limits/`;

/** For answers. One that is late counts as it was before; replicas of earlier versions give none. */
const WAIT_MS = 1_000;
const LOOK_MS = 50;

/** A replica spends at most a tenth of its time on its own limits, which may have hundreds of thousands of keys. */
const REST_PER_WORK = 9;

export type ExchangeParts = {
  readonly name: string;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  /** Those of the shards that this replica owns. */
  own(): MostUsed;
  /** Names of all replicas. */
  members(): readonly string[];
};

export class LimitExchange {
  readonly #parts: ExchangeParts;
  #own: { readonly limits: MostUsed; readonly untilMs: number } | undefined;
  /** Replicas that did not answer the last time, and are not waited for. */
  #late: ReadonlySet<string> = new Set();

  constructor(parts: ExchangeParts) {
    this.#parts = parts;
  }

  /** Answers the others from now on. Returns how to end that. */
  begin(): () => void {
    const { name, store, log } = this.#parts;
    return store.follow(ASK_KEY, ({ entries: [ask] }) => {
      if (ask === undefined || ask.value === name) return;
      this.#answer().catch((error: unknown) =>
        log.debug('another replica was not told of limits', { error }),
      );
    });
  }

  /** The most used first. Rejects with the Problems of the store. */
  async read(): Promise<MostUsed> {
    const { name, members } = this.#parts;
    const others = members().filter((member) => member !== name);
    const answers = others.length === 0 ? [] : await this.#ask(others);
    const newestLast = answers.toSorted((a, b) => a.modRevision - b.modRevision);
    const told = await Promise.all(newestLast.map(({ value }) => unpack<MostUsed>(value)));
    return join([...told.filter((each) => each !== undefined), this.#readOwn()]);
  }

  #readOwn(): MostUsed {
    const { clock, own } = this.#parts;
    const startMs = clock.nowMs();
    if (this.#own === undefined || startMs >= this.#own.untilMs)
      this.#own = { limits: own(), untilMs: clock.nowMs() + REST_PER_WORK * (clock.nowMs() - startMs) };
    return this.#own.limits;
  }

  async #answer(): Promise<void> {
    const { name, store } = this.#parts;
    await store.write([], [{ kind: 'put', key: LIMITS_PREFIX + name, value: await pack(this.#readOwn()) }]);
  }

  async #ask(others: readonly string[]): Promise<Entry[]> {
    const { name, store, clock } = this.#parts;
    const asked = await store.write([], [{ kind: 'put', key: ASK_KEY, value: name }]);
    const revision = asked.kind === 'written' ? asked.revision : 0;
    const untilMs = clock.nowMs() + WAIT_MS;
    for (;;) {
      await pause(LOOK_MS);
      const { entries } = await store.read(LIMITS_PREFIX);
      const fresh = entries.filter(({ modRevision }) => modRevision > revision).map(replicaOf);
      const late = others.filter((other) => !fresh.includes(other));
      if (clock.nowMs() < untilMs && late.some((other) => !this.#late.has(other))) continue;
      this.#late = new Set(late);
      const gone = entries.find((entry) => ![name, ...others].includes(replicaOf(entry)));
      if (gone !== undefined)
        await store.write([isAsRead(gone.key, gone)], [{ kind: 'delete', key: gone.key }]);
      return entries.filter((entry) => others.includes(replicaOf(entry)));
    }
  }
}

function replicaOf({ key }: Entry): string {
  return key.slice(LIMITS_PREFIX.length);
}

/** A policy has one owner. While it moves two may tell of it, and the later one counts. */
function join(parts: readonly MostUsed[]): MostUsed {
  const policies = new Map<string, KeyView[]>(
    parts.flatMap(({ limits }) => [...Map.groupBy(limits, ({ policy }) => policy)]),
  );
  const limits = [...policies].sort(([a], [b]) => (a < b ? -1 : 1)).flatMap(([, own]) => own);
  return {
    limits: limits.sort((a, b) => b.usedPercent - a.usedPercent),
    omittedKeys: parts.reduce((sum, { omittedKeys }) => sum + omittedKeys, 0),
  };
}
