// The parts and shares that this sidecar has of shared limits, as they persist across restarts: without an owner it goes on with them.

import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { isMap } from '../../../core/common/plain-value.ts';
import type { KeptEqualPart } from '../../../core/lease/sidecar/equal-part.ts';
import type { KeptShare } from '../../../core/lease/sidecar/kept-share.ts';
import type { KeptShares } from '../../../core/lease/sidecar/share-holder.ts';
import type { Log } from '../../../runtime/log.ts';
import { isMissing } from '../../state-file/replace-file.ts';

const FILE = 'control-parts.json';
const FORMAT = 2;

/** The file in a folder that one process has to itself. */
export class KeptShareFile {
  readonly #folder: string;
  readonly #log: Log;
  #shards = new Map<number, KeptShares>();

  constructor(folder: string, log: Log) {
    this.#folder = folder;
    this.#log = log;
  }

  /** What was kept last, by shard; nothing where there is nothing that can be used. */
  read(): ReadonlyMap<number, KeptShares> {
    try {
      this.#shards = readShards(JSON.parse(readFileSync(join(this.#folder, FILE), 'utf8')));
    } catch (error) {
      // The error may quote the file, which names users.
      if (!isMissing(error))
        this.#log.warn('kept parts of shared limits cannot be used and are ignored', {
          file: join(this.#folder, FILE),
        });
    }
    return new Map(this.#shards);
  }

  /** Keeps this of a shard before it returns. What is spent of a budget is on the disk by then: rates refill while a machine restarts. */
  write(shard: number, kept: KeptShares): void {
    const flush = hasLessOfBudget(this.#shards.get(shard), kept);
    this.#shards.set(shard, kept);
    const path = join(this.#folder, FILE);
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
      writeFileSync(`${path}.new`, JSON.stringify({ format: FORMAT, shards: [...this.#shards] }), {
        mode: 0o600,
        flush,
      });
      renameSync(`${path}.new`, path);
      if (flush) flushFolder(this.#folder);
    } catch (error) {
      this.#remove(path);
      // The policies beside them cannot be kept either, which is a warning.
      this.#log.debug('parts of shared limits cannot be kept for the next start', { file: path, error });
    }
  }

  /** Others may have what it says by now. */
  #remove(path: string): void {
    try {
      rmSync(path, { force: true });
    } catch {
      // What can be neither written nor removed was said already.
    }
  }
}

function hasLessOfBudget(before: KeptShares | undefined, now: KeptShares): boolean {
  const levels = new Map(now.shares.map(({ bucket, level }) => [bucket.join('\n'), level]));
  return (before?.shares ?? []).some(
    ({ bucket, level, periodEndMs }) => periodEndMs > 0 && (levels.get(bucket.join('\n')) ?? 0) < level,
  );
}

function flushFolder(folder: string): void {
  // Windows cannot open one.
  if (process.platform === 'win32') return;
  const descriptor = openSync(folder, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Throws where the file has another shape than its format says. */
function readShards(file: unknown): Map<number, KeptShares> {
  if (!isMap(file) || (file.format !== 1 && file.format !== FORMAT) || !Array.isArray(file.shards))
    throw new Error('unknown format');
  return new Map(
    file.shards.map(([shard, kept]) => {
      const { equalParts, shares } =
        file.format === 1 ? { equalParts: [], shares: kept.map(fromFormat1) } : kept;
      return [Number(shard), { equalParts: equalParts.filter(isEqualPart), shares: shares.filter(isShare) }];
    }),
  );
}

/** It had the part of each bucket alone, to be used after 2 s. */
function fromFormat1([name, part]: readonly [string, unknown]): unknown {
  return { bucket: JSON.parse(name), part, goodMs: 2_000, isCalm: false, level: 0, spent: 0, periodEndMs: 0 };
}

function isEqualPart(kept: unknown): kept is KeptEqualPart {
  return isMap(kept) && hasPart(kept) && typeof kept.rule === 'string';
}

function isShare(kept: unknown): kept is KeptShare {
  if (!isMap(kept) || !hasPart(kept) || !isWhole(kept.level) || !isWhole(kept.periodEndMs)) return false;
  return Array.isArray(kept.bucket) && kept.bucket.every((value) => typeof value === 'string');
}

function hasPart({ part, goodMs, isCalm, spent }: Readonly<Record<string, unknown>>): boolean {
  return (
    typeof part === 'number' &&
    part >= 0 &&
    part <= 1 &&
    isWhole(goodMs) &&
    isWhole(spent) &&
    typeof isCalm === 'boolean'
  );
}

function isWhole(value: unknown): boolean {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}
