// A bounded store of small JSON records. They are kept in memory and, if there is a folder, in one file each. When it is
// full, the user with the most records loses the least recently used one. Several processes may share the folder. A
// record that cannot be written or read is treated as absent.

import { hash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs';
import { basename, join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { FairMap } from '../../core/common/fair-map.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { replaceFileSync } from '../../lib/state-file/replace-file.ts';
import { mapOf, parseExactly, textOf } from '../protocol/json/json.ts';
import { sealText, unsealText } from './sealed-text.ts';

const FORMAT = 1;
/** The format of a secret record's file. Its field `sealed` has the encrypted text in FORMAT. */
const SEALED_FORMAT = 2;
const SEALED = new RegExp(String.raw`^\{(?:"owner":"\w+",)?"format":${SEALED_FORMAT},`);

/** The size limit, applied separately to memory and disk. The state volume of a pod has 64 MiB. */
const MAX_BYTES = 16 * 1_024 * 1_024;
/** Files are evicted down to this size, so that pruning is rare. */
const PRUNED_BYTES = 0.9 * MAX_BYTES;
const MAX_RECORD_BYTES = 1_024 * 1_024;
/** Base64 adds a third. */
const MAX_SEALED_BYTES = 1.34 * MAX_RECORD_BYTES;
/** The disk space that a small file takes. */
const BLOCK_BYTES = 4_096;
/** The most records that fit into memory. */
export const MAX_RECORDS = MAX_BYTES / BLOCK_BYTES;
/** A record is deleted after this long without use. */
const MAX_UNUSED_MS = 30 * 24 * 3_600_000;
/** How often a store that is in use deletes such records. */
const EXPIRY_INTERVAL_MS = 24 * 3_600_000;
/** How often a record is marked as used, on disk and at other replicas. */
const TOUCH_MS = 60_000;
/** How often an empty store looks for the records of other processes. */
const SCAN_INTERVAL_MS = 1_000;

/** A record names its user by this many digits of a digest. Older releases ignore the field. */
const OWNER_LENGTH = 16;
const OWNER = /^\{"owner":"(\w+)"/;

type GetOptions = {
  /** Whether the record's file is encrypted with the record's key, which must then be unguessable. */
  readonly isSecret?: boolean;
};

type SetOptions = GetOptions & { readonly stored?: unknown; readonly user?: string | undefined };

/** A record as it is sent to another replica. `id` is the digest of its key, and a later write has a higher `version`. */
export type RecordCopy = { readonly id: string; readonly text: string; readonly version: number };

/** Combines this replica's record with another replica's. */
export type MergeRecords = (own: unknown, received: unknown) => unknown;

type Entry = Omit<RecordCopy, 'id'> & {
  readonly owner: string;
  touchedWallMs: number;
  isSaved: boolean;
  /** True if `text` was read from a file that is not encrypted. */
  isPlainFile?: boolean;
};

export class RecordStore {
  /** Describes the records in warning messages. */
  readonly content: string;
  readonly #folder: string | undefined;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #log: Pick<Log, 'warn'>;
  readonly #entries = new FairMap<Entry>(MAX_BYTES, ({ text }) => sizeOf(text));
  #diskBytes = 0;
  #hasWarned = false;
  #scannedWallMs = 0;
  #prunedWallMs = 0;
  #onUse: ((id: string) => void) | undefined;

  /** The folder is created when the first record is written. */
  constructor(
    folder: string | undefined,
    clock: Pick<Clock, 'wallMs'>,
    log: Pick<Log, 'warn'>,
    content = 'withheld tool calls',
  ) {
    this.content = content;
    this.#folder = folder;
    this.#clock = clock;
    this.#log = log;
    this.#scan();
  }

  /**
   * True if the store has no records. If another process saves the first record, this may stay true for up to a second.
   */
  get isEmpty(): boolean {
    this.#expire();
    if (this.#entries.weight > 0 || this.#diskBytes > 0) return false;
    if (this.#folder === undefined) return true;
    const wallMs = this.#clock.wallMs();
    if (Math.abs(wallMs - this.#scannedWallMs) < SCAN_INTERVAL_MS) return true;
    this.#scannedWallMs = wallMs;
    this.#scan();
    return this.#diskBytes === 0;
  }

  /** Returns the record, or undefined. If an earlier release saved a secret record unencrypted, it is encrypted now. */
  get(key: string, { isSecret }: GetOptions = {}): unknown {
    this.#expire();
    const id = idOf(key);
    const entry = this.#entries.get(id) ?? this.#read(id);
    if (entry === undefined) return undefined;
    this.#entries.setNewest(id, entry);
    this.#touch(id, entry);
    if (isSecret && entry.isPlainFile) {
      entry.isPlainFile = false;
      this.#withFile(id, (file) => replaceFileSync(file, sealRecord(entry.text, key)));
    }
    return parseRecord(unsealRecord(entry.text, key));
  }

  /** Reloads the record from disk if it exists there, unless this process failed to save its own version. */
  reload(key: string): void {
    const id = idOf(key);
    const known = this.#entries.get(id);
    const entry = known?.isSaved ? this.#read(id) : undefined;
    if (entry !== undefined && entry.text !== known?.text) this.#entries.setNewest(id, entry);
  }

  /**
   * Stores a record. `stored` is the version that is written to disk. If `record` is too large, `stored` is also used
   * in memory. `user` is the caller of a gateway whose share of the store the record uses.
   */
  set(key: string, record: unknown, { stored = record, user, isSecret }: SetOptions = {}): void {
    this.#expire();
    const owner = user === undefined ? '' : idOf(user).slice(0, OWNER_LENGTH);
    const whole = formatRecord(record, owner);
    const text = formatRecord(stored, owner);
    if (sizeOf(text) > MAX_RECORD_BYTES) return;
    const id = idOf(key);
    const entry = {
      owner,
      text: sizeOf(whole) > MAX_RECORD_BYTES ? text : whole,
      version: Math.max(this.#clock.wallMs(), (this.#entries.get(id)?.version ?? 0) + 1),
      touchedWallMs: this.#clock.wallMs(),
      isSaved: false,
    };
    this.#entries.setNewest(id, entry);
    this.#onUse?.(id);
    const folder = this.#folder;
    if (folder === undefined) return;
    this.#try(() => {
      makeFolderSync(folder);
      const saved = isSecret ? sealRecord(text, key) : text;
      replaceFileSync(fileOf(folder, id), saved);
      entry.isSaved = true;
      this.#diskBytes += sizeOf(saved);
      if (this.#diskBytes > MAX_BYTES) this.#prune(folder);
    });
  }

  /** The ids of the records in memory, least recently used first. */
  get ids(): Iterable<string> {
    return this.#entries.keys();
  }

  /**
   * Loads the saved records into memory, so that they can be copied. From now on, `onUse` gets the id of each record
   * that is written, and once a minute of each that is read, so that other replicas do not evict it.
   */
  share(onUse: (id: string) => void): void {
    this.#onUse = onUse;
    for (const name of this.#folder === undefined ? [] : listFiles(this.#folder)) {
      const id = basename(name, '.json');
      const entry = this.#entries.get(id) ?? this.#read(id);
      if (entry !== undefined) this.#entries.setNewest(id, entry);
    }
  }

  /** Returns a record for another replica, or undefined if it has been evicted. */
  copyOf(id: string): RecordCopy | undefined {
    const entry = this.#entries.get(id);
    return entry && { id, text: entry.text, version: entry.version };
  }

  /**
   * Stores another replica's record. It stays in memory, because it may have tool arguments that files omit. Without
   * `merge`, the higher version wins.
   */
  acceptCopy(copy: RecordCopy, merge?: MergeRecords): void {
    const own = this.#entries.get(copy.id) ?? { ...copy, touchedWallMs: 0 };
    const newer = copy.version > own.version ? copy : own;
    const text =
      merge === undefined || own.text === copy.text
        ? newer.text
        : formatRecord(merge(parseRecord(own.text), parseRecord(copy.text)), ownerOf(newer.text));
    if (text === '' || sizeOf(text) > (SEALED.test(text) ? MAX_SEALED_BYTES : MAX_RECORD_BYTES)) return;
    this.#entries.setNewest(copy.id, {
      owner: ownerOf(text),
      text,
      version: newer.version,
      touchedWallMs: own.touchedWallMs,
      isSaved: false,
    });
  }

  #expire(): void {
    if (this.#diskBytes > 0 && this.#clock.wallMs() - this.#prunedWallMs >= EXPIRY_INTERVAL_MS) this.#scan();
  }

  #scan(): void {
    this.#prunedWallMs = this.#clock.wallMs();
    const folder = this.#folder;
    if (folder !== undefined && existsSync(folder)) this.#try(() => this.#prune(folder));
  }

  #read(id: string): Entry | undefined {
    return this.#withFile(id, (file) => {
      const text = readFileSync(file, 'utf8');
      // A file may lack tool arguments, so it ranks below every record that is still in a replica's memory.
      const version = statSync(file).mtimeMs - Number.MAX_SAFE_INTEGER;
      return {
        owner: ownerOf(text),
        text,
        version,
        touchedWallMs: 0,
        isSaved: true,
        isPlainFile: !SEALED.test(text),
      };
    });
  }

  #touch(id: string, entry: Entry): void {
    const wallMs = this.#clock.wallMs();
    if (wallMs - entry.touchedWallMs < TOUCH_MS) return;
    entry.touchedWallMs = wallMs;
    this.#onUse?.(id);
    this.#withFile(id, (file) => utimesSync(file, wallMs / 1_000, wallMs / 1_000));
  }

  #withFile<Result>(id: string, use: (file: string) => Result): Result | undefined {
    const file = this.#folder && fileOf(this.#folder, id);
    return file && existsSync(file) ? this.#try(() => use(file)) : undefined;
  }

  #prune(folder: string): void {
    const files = readdirSync(folder).flatMap((name) => {
      const stats = statSync(join(folder, name), { throwIfNoEntry: false });
      return stats?.isFile() ? [{ name, bytes: toBlocks(stats.size), usedMs: stats.mtimeMs }] : [];
    });
    files.sort((a, b) => b.usedMs - a.usedMs);
    const isFull = files.reduce((sum, { bytes }) => sum + bytes, 0) > PRUNED_BYTES;
    this.#diskBytes = 0;
    for (const { name, bytes, usedMs } of isFull ? this.#inFairOrder(files) : files) {
      const isKept = this.#diskBytes + bytes <= PRUNED_BYTES && this.#clock.wallMs() - usedMs < MAX_UNUSED_MS;
      if (isKept) this.#diskBytes += bytes;
      else rmSync(join(folder, name), { force: true });
    }
  }

  /** Sorts files, which are given newest first, by how much their owner uses up to and including each. */
  #inFairOrder<File extends { readonly name: string; readonly bytes: number }>(
    files: readonly File[],
  ): File[] {
    const used = new Map<string, number>();
    const ranked = files.map((file) => {
      const id = basename(file.name, '.json');
      const { owner = '' } = this.#entries.get(id) ?? this.#read(id) ?? {};
      const rank = (used.get(owner) ?? 0) + file.bytes;
      used.set(owner, rank);
      return { file, rank };
    });
    return ranked.sort((a, b) => a.rank - b.rank).map(({ file }) => file);
  }

  #try<Result>(step: () => Result): Result | undefined {
    try {
      return step();
    } catch (error) {
      if (!this.#hasWarned)
        this.#log.warn(`failed to persist ${this.content}: they will be lost on restart`, { error });
      this.#hasWarned = true;
      return undefined;
    }
  }
}

/** Returns the readable records in a folder. It changes no file. */
export function readRecords(folder: string): unknown[] {
  return listFiles(folder)
    .map((name) => attempt(() => parseRecord(readFileSync(join(folder, name), 'utf8'))))
    .filter((record) => record !== undefined);
}

function listFiles(folder: string): string[] {
  return (attempt(() => readdirSync(folder)) ?? []).filter((name) => name.endsWith('.json'));
}

function formatRecord(record: unknown, owner: string): string {
  return JSON.stringify({ owner: owner || undefined, format: FORMAT, record });
}

/** The owner stays readable, because eviction needs it. */
function sealRecord(text: string, key: string): string {
  return JSON.stringify({
    owner: ownerOf(text) || undefined,
    format: SEALED_FORMAT,
    sealed: sealText(text, key),
  });
}

/** Returns any record's text in FORMAT, or '' if it cannot be decrypted. */
function unsealRecord(text: string, key: string): string {
  return SEALED.test(text) ? (unsealText(textOf(mapOf(parseExactly(text)).sealed), key) ?? '') : text;
}

function ownerOf(text: string): string {
  return OWNER.exec(text)?.[1] ?? '';
}

function parseRecord(text: string): unknown {
  const { format, record } = mapOf(parseExactly(text));
  return format === FORMAT ? record : undefined;
}

function idOf(key: string): string {
  return hash('sha256', key);
}

function fileOf(folder: string, id: string): string {
  return join(folder, `${id}.json`);
}

function sizeOf(text: string): number {
  return toBlocks(Buffer.byteLength(text));
}

function toBlocks(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}
