// Loads the prices that this user's sidecars would use, for commands that do not start a sidecar.

import { PriceBook } from '../../core/prices/list/price-book.ts';
import { BUILT_IN, PriceList } from '../../core/prices/list/price-list.ts';
import { readPriceTable } from '../../sidecar/protocol/meter/price-file.ts';
import { readSavedPrices } from '../../sidecar/protocol/meter/saved-prices.ts';
import { NO_STATE } from '../../sidecar/state/open-state.ts';
import { userStateFolder } from '../command/state-folder.ts';

export type BookSettings = { readonly prices?: string | undefined; readonly state?: string | undefined };

/**
 * Returns the folders that a sidecar searches for saved prices, given its `--state` value. New prices are saved in the
 * first folder.
 */
export function priceFolders(state: string | undefined, env: NodeJS.ProcessEnv): readonly string[] {
  return [state === NO_STATE ? undefined : state, userStateFolder(env)].filter(
    (folder) => folder !== undefined,
  );
}

/**
 * Loads the prices. `ignored` is called for each unusable file of saved prices.
 *
 * @throws Problem (INVALID) if the `--prices` file is not a price table.
 */
export async function readPriceBook(
  { prices, state }: BookSettings,
  env: NodeJS.ProcessEnv,
  ignored: (file: string) => void = () => undefined,
): Promise<PriceBook> {
  const list = new PriceList((await readSavedPrices(priceFolders(state, env), ignored)) ?? BUILT_IN);
  return new PriceBook(list, await readPriceTable(prices, list));
}
