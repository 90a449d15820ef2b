// Collects the limit usage of all replicas at any one of them. They exchange it on demand, below /flyball/v1/page/ and
// the folder of the exchange:
//
//   ask            written by a replica that needs the usage
//   limits/NAME    the response of a replica. The requesting replica deletes it once NAME has left.

import type { PageLimit, PageLimits } from '../../core/page/page-source.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { pack, unpack } from '../history/packed.ts';
import { isAsRead, KEY_PREFIX, type Store, type StoreEntry } from '../store/store.ts';

/** How long to wait for the other replicas. If a replica is late, its previous response is reused. */
const WAIT_MS = 1_000;
const POLL_MS = 50;

/**
 * The ratio of idle time to work. A replica spends at most a tenth of its time reporting its limits, which may have
 * hundreds of thousands of keys.
 */
const REST_PER_WORK = 9;

type Limits<Limit> = Omit<PageLimits, 'limits'> & { readonly limits: readonly Limit[] };

export type ExchangeParts<Limit> = {
  readonly name: string;
  /**
   * A key prefix that separates this exchange from others with different `own` data. It is either empty, or a name
   * followed by a slash.
   */
  readonly folder: string;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  /** The usage of the limits that this replica owns. */
  own(): Limits<Limit>;
  /** Names of all replicas. */
  members(): readonly string[];
};

export class LimitExchange<Limit extends PageLimit = PageLimit> {
  readonly #parts: ExchangeParts<Limit>;
  readonly #requestKey: string;
  readonly #limitsPrefix: string;
  #own: { readonly limits: Limits<Limit>; readonly untilMs: number } | undefined;
  /** Replicas that did not respond last time and are therefore not waited for. */
  #late: ReadonlySet<string> = new Set();

  constructor(parts: ExchangeParts<Limit>) {
    this.#parts = parts;
    this.#requestKey = `${KEY_PREFIX}v1/page/${parts.folder}ask`;
    this.#limitsPrefix = `${KEY_PREFIX}v1/page/${parts.folder}limits/`;
  }

  /** Starts responding to the other replicas. Returns a function that stops it. */
  begin(): () => void {
    const { name, store, log } = this.#parts;
    return store.watch(this.#requestKey, ({ entries: [request] }) => {
      if (request === undefined || request.value === name) return;
      this.#reply().catch((error: unknown) =>
        log.debug('failed to send limit usage to another replica', { error }),
      );
    });
  }

  /**
   * Returns the limits of all replicas, most utilized first.
   *
   * @throws If the store operation fails.
   */
  async read(): Promise<Limits<Limit>> {
    const { name, members } = this.#parts;
    const others = members().filter((member) => member !== name);
    const replies = others.length === 0 ? [] : await this.#request(others);
    const newestLast = replies.toSorted((a, b) => a.modRevision - b.modRevision);
    const received = await Promise.all(newestLast.map(({ value }) => unpack<Limits<Limit>>(value)));
    return join([...received.filter((each) => each !== undefined), this.#readOwn()]);
  }

  #readOwn(): Limits<Limit> {
    const { clock, own } = this.#parts;
    const startMs = clock.nowMs();
    if (this.#own === undefined || startMs >= this.#own.untilMs)
      this.#own = { limits: own(), untilMs: clock.nowMs() + REST_PER_WORK * (clock.nowMs() - startMs) };
    return this.#own.limits;
  }

  async #reply(): Promise<void> {
    const { name, store } = this.#parts;
    await store.write(
      [],
      [{ kind: 'put', key: this.#limitsPrefix + name, value: await pack(this.#readOwn()) }],
    );
  }

  async #request(others: readonly string[]): Promise<StoreEntry[]> {
    const { name, store, clock } = this.#parts;
    const requested = await store.write([], [{ kind: 'put', key: this.#requestKey, value: name }]);
    const revision = requested.kind === 'written' ? requested.revision : 0;
    const untilMs = clock.nowMs() + WAIT_MS;
    const replicaOf = ({ key }: StoreEntry): string => key.slice(this.#limitsPrefix.length);
    for (;;) {
      await sleep(clock, POLL_MS);
      const { entries } = await store.read(this.#limitsPrefix);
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

/** Merges the responses. While a policy moves between owners both may report it, and the later report wins. */
function join<Limit extends PageLimit>(parts: readonly Limits<Limit>[]): Limits<Limit> {
  const policies = new Map<string, Limit[]>(
    parts.flatMap(({ limits }) => [...Map.groupBy(limits, ({ policy }) => policy)]),
  );
  const limits = [...policies].sort(([a], [b]) => (a < b ? -1 : 1)).flatMap(([, own]) => own);
  return {
    limits: limits.sort((a, b) => b.usedPercent - a.usedPercent),
    omittedKeys: parts.reduce((sum, { omittedKeys }) => sum + omittedKeys, 0),
  };
}
