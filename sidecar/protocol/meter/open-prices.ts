// The prices of a running sidecar, kept up to date from each of their sources.

import { PriceBook } from '../../../core/prices/list/price-book.ts';
import { BUILT_IN, PriceList } from '../../../core/prices/list/price-list.ts';
import type { PriceTable } from '../../../core/prices/price-table.ts';
import type { PriceKeeper } from '../../../lib/prices/daily-prices.ts';
import type { PriceSettings } from '../../../lib/prices/price-settings.ts';
import { type PriceUpdate, unlessOutdated } from '../../../lib/prices/price-update.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { Egress } from '../../../lib/runtime/outbound/egress.ts';
import { digestOf } from '../../../lib/wire/digest.ts';
import { Prices, UNPRICED_MODELS, type UnpricedModels } from './prices.ts';
import { readSavedPrices, savePrices, watchSavedPrices } from './saved-prices.ts';

/** Prices received from the control plane. */
type ClusterPrices = {
  readonly table?: PriceTable | undefined;
  readonly unpricedModels?: UnpricedModels;
  readonly update?: PriceUpdate;
};

type OwnSettings = PriceSettings & {
  readonly prices: string | undefined;
  readonly unpricedModels: UnpricedModels;
};

export type PriceContext = { readonly clock: Clock; readonly lifecycle: Lifecycle; readonly egress: Egress };

export type PriceParts = {
  readonly log: Log;
  /** Prices are read from both folders, and saved in the process's own. */
  readonly state: { readonly folder?: string | undefined; readonly userFolder: string | undefined };
};

/** Identifies the prices in use. Two sidecars of one version with the same digest price every call identically. */
export type PriceIdentity = { readonly digest: string; onChange(listener: () => void): void };

type OpenPrices = {
  readonly prices: Prices;
  readonly priceIdentity: PriceIdentity;
  /**
   * Merges prices from the control plane with earlier ones. The local price table overrides the received table, and a
   * received price list overrides the local list.
   */
  mergeClusterPrices(sent: ClusterPrices): void;
};

/**
 * Loads the prices and keeps them up to date.
 * @throws Problem (INVALID) if the `--prices` file is not a valid price table.
 */
export async function openPrices(
  settings: OwnSettings,
  { log, state }: PriceParts,
  { clock, lifecycle, egress }: PriceContext,
): Promise<OpenPrices> {
  const folders = [...new Set([state.folder, state.userFolder])].filter((folder) => folder !== undefined);
  const local = new LocalPrices(folders, state.folder, log, () => apply());
  await local.read();
  let table: PriceTable | undefined;
  if (settings.prices !== undefined) {
    const { readPriceTable } = await import('./price-file.ts');
    table = await readPriceTable(settings.prices, new PriceList(local.update ?? BUILT_IN));
  }
  let sent: ClusterPrices = {};
  const toUpdate = (): PriceUpdate | undefined => unlessOutdated(sent.update) ?? local.update;
  const toUnpriced = (): UnpricedModels =>
    UNPRICED_MODELS.findLast((way) => way === sent.unpricedModels || way === settings.unpricedModels) ??
    'newest';
  const toRules = () => ({
    book: new PriceBook(new PriceList(toUpdate() ?? BUILT_IN), table ?? sent.table),
    unpriced: toUnpriced(),
  });
  const prices = new Prices(toRules(), clock, log);
  let used = toUpdate();
  let digest: string | undefined;
  const listeners: (() => void)[] = [];
  const apply = (): void => {
    const update = toUpdate();
    if (update?.changedMs !== used?.changedMs)
      log.info('list prices changed', { value: update?.date ?? 'built in' });
    used = update;
    prices.setRules(toRules());
    digest = undefined;
    for (const listener of listeners) listener();
  };
  lifecycle.onStop(
    'saved prices',
    watchSavedPrices(folders, () => void local.read().then(apply)),
    0,
  );
  if (settings.pricesUrl !== undefined) {
    const { fetchDaily } = await import('../../../lib/prices/daily-prices.ts');
    const stop = fetchDaily({ url: settings.pricesUrl, keeper: local, clock, log, egress });
    lifecycle.onStop('daily prices', stop, 0);
  }
  return {
    prices,
    priceIdentity: {
      get digest() {
        digest ??= digestOfPrices(used, table ?? sent.table, toUnpriced());
        return digest;
      },
      onChange: (listener) => void listeners.push(listener),
    },
    mergeClusterPrices: (more) => {
      sent = { ...sent, ...more };
      apply();
    },
  };
}

/** The date of a table, and the time at which an unchanged list was fetched, affect no price. */
function digestOfPrices(
  list: PriceUpdate | undefined,
  table: PriceTable | undefined,
  unpriced: UnpricedModels,
): string {
  const parts = [list?.source, list?.changedMs, table?.models, table?.prefixes, table?.extendsList, unpriced];
  const text = JSON.stringify(parts, (_, value: unknown) => (value instanceof Map ? [...value] : value));
  // Without a table the text is short, and hashing it would load node:crypto at every start.
  return table === undefined ? text : digestOf([text]);
}

/** The newest prices on this machine. All of a user's processes share them through the state folder. */
class LocalPrices implements PriceKeeper {
  update: PriceUpdate | undefined;
  readonly #folders: readonly string[];
  /** The folder to save prices in; undefined if saving is not allowed. */
  readonly #writable: string | undefined;
  readonly #log: Log;
  readonly #fetched: () => void;
  /** Prices that this process fetched but could not save. */
  #unsaved: PriceUpdate | undefined;

  constructor(folders: readonly string[], writable: string | undefined, log: Log, fetched: () => void) {
    this.#folders = folders;
    this.#writable = writable;
    this.#log = log;
    this.#fetched = fetched;
  }

  async read(): Promise<PriceUpdate | undefined> {
    let last: PriceUpdate | undefined;
    const saved = await readSavedPrices(this.#folders, (file, error) => {
      this.#log.warn('failed to load saved prices, ignoring them: run flyball prices update', {
        file,
        error,
      });
      // Keep the current prices if the file is corrupt. The built-in prices are restored only if the file is deleted.
      last = this.update;
    });
    [this.update] = [saved, last, this.#unsaved]
      .filter((each) => each !== undefined)
      .sort((a, b) => b.takenMs - a.takenMs);
    return this.update;
  }

  async claim(): Promise<boolean> {
    return true;
  }

  async save(update: PriceUpdate): Promise<void> {
    [this.update, this.#unsaved] = [update, update];
    this.#fetched();
    if (this.#writable === undefined) return;
    try {
      await savePrices(this.#writable, update);
      this.#unsaved = undefined;
    } catch (error) {
      this.#log.warn('failed to save new prices for the next start', { file: this.#writable, error });
    }
  }
}
