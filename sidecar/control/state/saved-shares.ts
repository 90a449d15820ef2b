// Saves the sidecar's allowances and shares across restarts, so that it can use them if it starts without an owner.

import { closeSync, fsyncSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isMap, isNonNegativeInteger } from '../../../core/common/plain-value.ts';
import type { SavedEqualAllowance } from '../../../core/lease/sidecar/equal-allowance.ts';
import type { SavedShare } from '../../../core/lease/sidecar/saved-share.ts';
import type { SavedShares } from '../../../core/lease/sidecar/share-holder.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { makeFolderSync } from '../../../lib/runtime/make-folder.ts';
import { isMissing } from '../../../lib/state-file/replace-file.ts';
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
      writeFileSync(`${path}.new`, JSON.stringify({ format: FORMAT, shards: [...this.#shards] }), {
        mode: 0o600,
        flush,
      });
      renameSync(`${path}.new`, path);
      if (flush) flushFolder(this.#folder);
    } catch (error) {
      this.#remove(path);
      // Log at debug level, because saving the policies to the same folder also fails and already logs a warning.
      this.#log.debug('failed to save shares and allowances for the next start', { file: path, error });
    }
  }

  /** Removes an outdated file, because the units that it records may have been leased to other sidecars since. */
  #remove(path: string): void {
    try {
      rmSync(path, { force: true });
    } catch {
      // The caller logs the failed write.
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
    file.shards.map(([shard, saved]) => {
      const { equalParts, shares } =
        file.format === 1 ? { equalParts: [], shares: saved.map(fromFormat1) } : saved;
      return [
        Number(shard),
        { equalParts: equalParts.filter(isEqualAllowance), shares: shares.filter(isShare) },
      ];
    }),
  );
}

/** Converts an entry from format 1. That format stored only each bucket's allowance, which became usable after 2 s. */
function fromFormat1([name, part]: readonly [string, unknown]): unknown {
  return { bucket: JSON.parse(name), part, goodMs: 2_000, isCalm: false, level: 0, spent: 0, periodEndMs: 0 };
}

function isEqualAllowance(saved: unknown): saved is SavedEqualAllowance {
  return isMap(saved) && hasAllowance(saved) && typeof saved.rule === 'string';
}

function isShare(saved: unknown): saved is SavedShare {
  if (
    !isMap(saved) ||
    !hasAllowance(saved) ||
    !isNonNegativeInteger(saved.level) ||
    !isNonNegativeInteger(saved.periodEndMs)
  )
    return false;
  if (saved.burst !== undefined && !isNonNegativeInteger(saved.burst)) return false;
  return Array.isArray(saved.bucket) && saved.bucket.every((value) => typeof value === 'string');
}

function hasAllowance({ part, goodMs, isCalm, spent }: Readonly<Record<string, unknown>>): boolean {
  return (
    typeof part === 'number' &&
    part >= 0 &&
    part <= 1 &&
    isNonNegativeInteger(goodMs) &&
    isNonNegativeInteger(spent) &&
    typeof isCalm === 'boolean'
  );
}
