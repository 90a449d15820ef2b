// Stores prices in a file in the state folder. The file is written by `flyball prices update` and by the daily fetch.

import { unwatchFile, watchFile } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type PriceUpdate, parsePriceUpdate, unlessOutdated } from '../../../lib/prices/price-update.ts';
import { isMissing, replaceFile } from '../../../lib/state-file/replace-file.ts';

const POLL_MS = 1_000;

/** The path of the saved prices file in this folder. */
export function savedPricesFile(folder: string): string {
  return join(folder, 'price-list.txt');
}

/**
 * Returns the newest price update in these folders, unless it is older than the built-in prices. Calls `ignored` for
 * each file that cannot be used. Never rejects.
 */
export async function readSavedPrices(
  folders: readonly string[],
  ignored: (file: string, error: unknown) => void,
): Promise<PriceUpdate | undefined> {
  let newest: PriceUpdate | undefined;
  for (const file of folders.map(savedPricesFile)) {
    try {
      const update = parsePriceUpdate(await readFile(file, 'utf8'));
      if (update.takenMs > (newest?.takenMs ?? 0)) newest = update;
    } catch (error) {
      if (!isMissing(error)) ignored(file, error);
    }
  }
  return unlessOutdated(newest);
}

/**
 * Saves the prices. If two processes save concurrently, one may fail.
 * @throws Error (as a rejection) from the file system if the write fails.
 */
export function savePrices(folder: string, { text }: PriceUpdate): Promise<void> {
  return replaceFile(savedPricesFile(folder), text);
}

/**
 * Calls `changed` within a second of a change to the price file in any of these folders. Returns a function that stops
 * watching.
 */
export function watchSavedPrices(folders: readonly string[], changed: () => void): () => void {
  const files = folders.map(savedPricesFile);
  for (const file of files) watchFile(file, { interval: POLL_MS, persistent: false }, changed);
  return () => {
    for (const file of files) unwatchFile(file, changed);
  };
}
