// Distributes price list updates to all sidecars. One replica fetches them, and every replica forwards the stored copy.

import { fetchDaily, type PriceKeeper, RETRY_MS } from '../../lib/prices/daily-prices.ts';
import { compressPrices, decompressPrices, type PriceUpdate } from '../../lib/prices/price-update.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { egressFromEnv } from '../../lib/runtime/outbound/egress.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { isAsRead, KEY_PREFIX, type Reading, type Store } from '../store/store.ts';

/** The last update: `compressPrices` in base64. */
const LIST_KEY = `${KEY_PREFIX}v1/prices/list`;
/** The last attempt to fetch, as JSON: `source` and `atMs`. */
const ATTEMPT_KEY = `${KEY_PREFIX}v1/prices/attempt`;

export type StoredPricesOptions = {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
};

export class StoredPrices implements PriceKeeper {
  readonly #options: StoredPricesOptions;

  constructor(options: StoredPricesOptions) {
    this.#options = options;
  }

  /**
   * Calls `changed` with each stored update and, if `url` is set, fetches prices daily. Returns a function that stops
   * both.
   */
  start(url: URL | undefined, changed: (update: PriceUpdate) => void): () => void {
    const { store, clock, log } = this.#options;
    let stopFetching: (() => void) | undefined;
    const stopWatching = store.watch(LIST_KEY, (reading) => {
      const update = this.#parse(reading);
      if (update !== undefined) changed(update);
      // Start only now that the store is known to be reachable.
      if (url !== undefined)
        stopFetching ??= fetchDaily({ url, keeper: this, clock, log, egress: egressFromEnv(process.env) });
    });
    return () => {
      stopWatching();
      stopFetching?.();
    };
  }

  async read(): Promise<PriceUpdate | undefined> {
    return this.#parse(await this.#options.store.read(LIST_KEY));
  }

  async claim(source: string): Promise<boolean> {
    const { store, clock } = this.#options;
    const [entry] = (await store.read(ATTEMPT_KEY)).entries;
    const last = parseJsonMap(entry?.value ?? '');
    const atMs = clock.wallMs();
    // Use half the interval, because the replica that fetched last may wake slightly before a full interval has passed.
    if (last.source === source && Math.abs(atMs - Number(last.atMs)) < RETRY_MS / 2) return false;
    const put = { kind: 'put', key: ATTEMPT_KEY, value: JSON.stringify({ source, atMs }) } as const;
    return (await store.write([isAsRead(ATTEMPT_KEY, entry)], [put])).kind === 'written';
  }

  async save(update: PriceUpdate): Promise<void> {
    const value = compressPrices(update).toString('base64');
    await this.#options.store.write([], [{ kind: 'put', key: LIST_KEY, value }]);
  }

  #parse({ entries: [entry] }: Reading): PriceUpdate | undefined {
    try {
      return entry && decompressPrices(Buffer.from(entry.value, 'base64'));
    } catch (error) {
      this.#options.log.warn('failed to load stored prices: ignoring them', { error });
      return undefined;
    }
  }
}
