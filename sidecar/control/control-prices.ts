// The list prices that the control plane sends to its sidecars. Like policies, they persist across restarts.

import { join } from 'node:path';
import { decompressPrices, type PriceUpdate, parsePriceUpdate } from '../../lib/prices/price-update.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { SavedFile } from '../../lib/state-file/saved-file.ts';

export class ControlPrices {
  readonly #log: Log;
  /** The saved prices file; undefined if there is no state folder. */
  readonly file: SavedFile | undefined;
  #activate: (update: PriceUpdate) => void = () => undefined;
  #digest = '';

  constructor(folder: string | undefined, log: Log) {
    this.#log = log;
    this.file =
      folder === undefined ? undefined : new SavedFile(join(folder, 'control-prices.txt'), 'prices', log);
  }

  /** Identifies the active update; '' for none. */
  get digest(): string {
    return this.#digest;
  }

  /** `activate` is called with each new update. */
  onChange(activate: (update: PriceUpdate) => void): void {
    this.#activate = activate;
  }

  /** Applies the update that an earlier process saved. Never rejects. */
  async resume(): Promise<void> {
    await this.file?.resume((text) => this.#apply(parsePriceUpdate(text)));
  }

  /** Applies a price update from a replica. An invalid update is logged and ignored. */
  applyUpdate(compressed: Uint8Array): void {
    try {
      const update = decompressPrices(compressed);
      if (update.digest === this.#digest) return;
      this.#apply(update);
      this.file?.keep(update.text);
    } catch (error) {
      this.#log.error('failed to apply prices from the control plane: upgrade this sidecar', { error });
    }
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  async close(): Promise<void> {
    await this.file?.close();
  }

  #apply(update: PriceUpdate): void {
    this.#digest = update.digest;
    this.#activate(update);
  }
}
