// The parts of shared limits that this sidecar has, as they outlive the process: without an owner it goes on with them. What it had saved
// of them is not kept, so it begins with nothing and earns from then on.

import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isMap } from '../../core/policy/finding.ts';
import type { KeptPart } from '../../core/share/sidecar/share-holder.ts';
import type { Log } from '../../runtime/log.ts';
import { isMissing } from './replace-file.ts';

const FILE = 'control-parts.json';
const FORMAT = 1;

/** By shard. */
export type PartsByShard = ReadonlyMap<number, readonly KeptPart[]>;

/** The file in a folder that one process has to itself. */
export class KeptParts {
  readonly #folder: string;
  readonly #log: Log;

  constructor(folder: string, log: Log) {
    this.#folder = folder;
    this.#log = log;
  }

  /** What was kept last; nothing where there is nothing that can be used. */
  read(): PartsByShard {
    try {
      const kept: unknown = JSON.parse(readFileSync(join(this.#folder, FILE), 'utf8'));
      if (!isMap(kept) || kept.format !== FORMAT || !Array.isArray(kept.shards)) return new Map();
      return new Map(kept.shards.map(([shard, parts]) => [Number(shard), parts.filter(isPart)]));
    } catch (error) {
      if (!isMissing(error))
        this.#log.warn('kept parts of shared limits cannot be used and are ignored', { file: FILE, error });
      return new Map();
    }
  }

  /**
   * Keeps these in place of all others, before this returns: an owner that hears of a smaller part gives the rest to others.
   */
  write(parts: PartsByShard): void {
    const path = join(this.#folder, FILE);
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
      writeFileSync(`${path}.new`, JSON.stringify({ format: FORMAT, shards: [...parts] }), { mode: 0o600 });
      renameSync(`${path}.new`, path);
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

function isPart(part: unknown): part is KeptPart {
  if (!Array.isArray(part)) return false;
  const [bucket, share] = part;
  return typeof bucket === 'string' && typeof share === 'number' && share > 0 && share <= 1;
}
