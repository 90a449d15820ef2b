// Caches the contents of policy files. A file is reread only if its size or timestamps suggest a change. Files are
// polled, because network file systems do not emit change events. On NFS, an edit is seen only when the client's
// attribute cache expires.

import { type Stats, stat } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { decodeText } from '../../lib/runtime/text-file.ts';
import type { PolicyFile } from './policy-yaml.ts';

/** The maximum size of a policy file, far larger than any hand-written one. */
export const MAX_FILE_BYTES = 1_024 * 1_024;

/**
 * The timestamp resolution to allow for. Two edits within one file system clock tick get the same timestamps. A tick is
 * 2 s on FAT, and 10 to 16 ms for a kernel clock.
 */
const COARSE_TICK_MS = 2_500;
const FINE_TICK_MS = 100;

/**
 * A file system without sub-second timestamps may have no real timestamps at all, so its files are also reread at this
 * interval.
 */
const COARSE_REREAD_MS = 60_000;

/** Maximum concurrent file reads. More would starve other users of Node's four-thread pool, such as DNS lookups. */
const MAX_CONCURRENT_READS = 16;

type Stamp = Pick<Stats, 'ino' | 'size' | 'mtimeMs' | 'ctimeMs'>;

/** File system access and a monotonic clock. `stat` follows symlinks. */
export type FileSystem = {
  stat(name: string): Promise<Stamp>;
  read(name: string): Promise<Buffer>;
  nowMs(): number;
};

/** Avoids `stat` from node:fs/promises, which uses more CPU. */
export const LOCAL_FILE_SYSTEM: FileSystem = {
  stat: promisify(stat),
  read: (name) => readFile(name),
  nowMs: () => performance.now(),
};

type CachedFile = {
  readonly file: PolicyFile;
  readonly stamp: Stamp;
  /**
   * When this file stamp was first seen. The file's own timestamps are never compared with a clock, because they may be
   * skewed.
   */
  readonly seenAtMs: number;
  /** When the last read began. */
  readonly readAtMs: number;
};

/** Caches the files read in the last polling round. `forgetOthers` ends a round. */
export class FileTexts {
  readonly #system: FileSystem;
  #before = new Map<string, CachedFile>();
  #now = new Map<string, CachedFile>();

  constructor(system = LOCAL_FILE_SYSTEM) {
    this.#system = system;
  }

  /**
   * Reads the files and returns one result per name. If a file's text is unchanged, the same object is returned as
   * before. Never rejects.
   */
  async readAll(names: readonly string[]): Promise<PromiseSettledResult<PolicyFile>[]> {
    const results: PromiseSettledResult<PolicyFile>[] = [];
    for (let at = 0; at < names.length; at += MAX_CONCURRENT_READS)
      results.push(
        ...(await Promise.allSettled(
          names.slice(at, at + MAX_CONCURRENT_READS).map((name) => this.#read(name)),
        )),
      );
    return results;
  }

  /** Evicts the files that were not read since the last call. */
  forgetOthers(): void {
    this.#before = this.#now;
    this.#now = new Map();
  }

  async #read(name: string): Promise<PolicyFile> {
    const { ino, size, mtimeMs, ctimeMs } = await this.#system.stat(name);
    if (size > MAX_FILE_BYTES)
      throw new RangeError(`${basename(name)} is larger than ${MAX_FILE_BYTES} bytes`);
    const stamp = { ino, size, mtimeMs, ctimeMs };
    const nowMs = this.#system.nowMs();
    const before = this.#before.get(name);
    let known = before !== undefined && isSameStamp(before.stamp, stamp) ? before : undefined;
    if (known === undefined || mayHideEdit(known, nowMs)) {
      const text = decodeText(await this.#system.read(name));
      const file = before?.file.text === text ? before.file : { name, text };
      known = { file, stamp, seenAtMs: known?.seenAtMs ?? nowMs, readAtMs: nowMs };
    }
    this.#now.set(name, known);
    return known.file;
  }
}

function isSameStamp(a: Stamp, b: Stamp): boolean {
  return a.ino === b.ino && a.size === b.size && a.mtimeMs === b.mtimeMs && a.ctimeMs === b.ctimeMs;
}

/**
 * Whether the file could have changed without changing its stamp. A stamp becomes reliable once the file has been read
 * after the end of the stamp's clock tick.
 */
function mayHideEdit({ stamp, seenAtMs, readAtMs }: CachedFile, nowMs: number): boolean {
  // Check ctime, because only the file system sets it. Any program, such as tar, can set mtime.
  const isCoarse = stamp.ctimeMs % 1_000 === 0;
  const tickMs = isCoarse || stamp.mtimeMs % 1_000 === 0 ? COARSE_TICK_MS : FINE_TICK_MS;
  return readAtMs < seenAtMs + tickMs || (isCoarse && nowMs >= readAtMs + COARSE_REREAD_MS);
}
