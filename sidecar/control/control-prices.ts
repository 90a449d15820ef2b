// The list prices that the control plane sends to its sidecars. Like policies, they persist across restarts.

import { decompressPrices, type PriceUpdate, parsePriceUpdate } from '../../lib/prices/price-update.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { CachedSnapshot, SnapshotFormat } from '../../lib/state-file/cached-snapshot.ts';

export const SAVED_PRICES: SnapshotFormat<PriceUpdate> = {
  file: 'control-prices.txt',
  what: 'prices',
  parse: parsePriceUpdate,
  format: ({ text }) => text,
};

/** Applies a price update from a replica. An invalid update is logged and ignored. */
export function applyPrices(prices: CachedSnapshot<PriceUpdate>, compressed: Uint8Array, log: Log): void {
  try {
    const update = decompressPrices(compressed);
    if (update.digest !== prices.value?.digest) prices.replace(update);
  } catch (error) {
    log.error('failed to apply prices from the control plane: upgrade this sidecar', { error });
  }
}
