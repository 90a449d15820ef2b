// Saves the sidecar's allowances and shares across restarts, so that it can use them if it starts without an owner.

import { closeSync, fsyncSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isMap } from '../../../core/common/plain-value.ts';
import type { SavedShares } from '../../../core/lease/sidecar/share-holder.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { makeFolderSync } from '../../../lib/runtime/make-folder.ts';
import { isMissing, replaceFileSync } from '../../../lib/state-file/replace-file.ts';
import { fromFormat1, readSavedShares, toSharesRecord } from '../../../lib/wire/shares-record.ts';
import { OWN_FILES } from './copied-state.ts';

const FILE = OWN_FILES.shares;
const FORMAT = 2;

/** The file of saved shares. Only one process may use its folder. */
export class SavedShareFile {
  readonly #folder: string;
  readonly #log: Log;
  #shards = new Map<number, SavedShares>();

  constructor(folder: string, log: Log) {
    this.#folder = folder;
    this.#log = log;
  }

  /** The state that was last saved, by shard. Empty if the file is missing or unusable. */
  read(): ReadonlyMap<number, SavedShares> {
    try {
      this.#shards = readShards(JSON.parse(readFileSync(join(this.#folder, FILE), 'utf8')));
    } catch (error) {
      // Do not log the error: it may quote the file, which contains user names.
      if (!isMissing(error))
        this.#log.warn('failed to load saved shares and allowances: ignoring them', {
          file: join(this.#folder, FILE),
        });
    }
    return new Map(this.#shards);
  }

  /**
   * Saves a shard's state synchronously. Only budget spending is flushed to disk, because rates refill during a reboot
   * anyway.
   */
  write(shard: number, saved: SavedShares): void {
    const flush = hasLessOfBudget(this.#shards.get(shard), saved);
    this.#shards.set(shard, saved);
    const path = join(this.#folder, FILE);
    try {
      makeFolderSync(this.#folder);
      const shards = Array.from(this.#shards, ([number, shares]) => [number, toSharesRecord(shares)]);
      replaceFileSync(path, JSON.stringify({ format: FORMAT, shards }), { flush });
      if (flush) flushFolder(this.#folder);
    } catch (error) {
      this.discard();
      // Log at debug level, because saving the policies to the same folder also fails and already logs a warning.
      this.#log.debug('failed to save shares and allowances for the next start', { file: path, error });
    }
  }

  /** Removes an outdated file, because the units that it records may have been leased to other sidecars since. */
  discard(): void {
    try {
      rmSync(join(this.#folder, FILE), { force: true });
    } catch {
      // Saving the policies to the same folder fails too, and logs a warning.
    }
  }
}

function hasLessOfBudget(before: SavedShares | undefined, now: SavedShares): boolean {
  const levels = new Map(now.shares.map(({ bucket, level }) => [bucket.join('\n'), level]));
  return (before?.shares ?? []).some(
    ({ bucket, level, periodEndMs }) => periodEndMs > 0 && (levels.get(bucket.join('\n')) ?? 0) < level,
  );
}

function flushFolder(folder: string): void {
  // Windows cannot open a folder.
  if (process.platform === 'win32') return;
  const descriptor = openSync(folder, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Throws if the file does not match its format. */
function readShards(file: unknown): Map<number, SavedShares> {
  if (!isMap(file) || (file.format !== 1 && file.format !== FORMAT) || !Array.isArray(file.shards))
    throw new Error('unknown format');
  return new Map(
    file.shards.map(([shard, saved]) => [
      Number(shard),
      readSavedShares(file.format === 1 ? fromFormat1(saved) : saved),
    ]),
  );
}
