// The newest version of a value that a control plane sends. It is saved, so that a process can start during an outage.

import { join } from 'node:path';
import type { Log } from '../runtime/log.ts';
import { SavedFile } from './saved-file.ts';

/** Where snapshots are saved. Only one process may use the folder. */
export type SnapshotCache = {
  /** Without it, nothing is saved. */
  readonly folder: string | undefined;
  readonly log: Log;
  /** Called after a snapshot has begun to be written. */
  readonly onSave?: () => void;
};

/** The file of one kind of snapshot. */
export type SnapshotFormat<T> = {
  readonly file: string;
  /** Names the content in log messages, as a plural noun. */
  readonly what: string;
  /** Throws if the text is unusable. */
  parse(text: string): T;
  format(value: T): string;
};

/** Holds, activates and saves a snapshot. Its user decides whether a received one replaces the current one. */
export class CachedSnapshot<T> {
  /** Undefined if nothing is saved. */
  readonly file: SavedFile | undefined;
  readonly #format: SnapshotFormat<T>;
  readonly #cache: SnapshotCache;
  #activate: (value: T) => void = () => undefined;
  #value: T | undefined;

  constructor(format: SnapshotFormat<T>, cache: SnapshotCache) {
    const { folder, log } = cache;
    this.#format = format;
    this.#cache = cache;
    this.file = folder === undefined ? undefined : new SavedFile(join(folder, format.file), format.what, log);
  }

  /** The newest snapshot; undefined until one is restored or received. */
  get value(): T | undefined {
    return this.#value;
  }

  /** Registers `activate`, which `resume` and `replace` call. It must throw if it cannot use the snapshot. */
  onChange(activate: (value: T) => void): void {
    this.#activate = activate;
  }

  /** Activates the snapshot that an earlier process saved. An unusable file is logged and ignored. Never rejects. */
  async resume(): Promise<void> {
    await this.file?.resume((text) => {
      const value = this.#format.parse(text);
      this.#activate(value);
      this.#value = value;
    });
  }

  /**
   * Activates and saves a snapshot.
   * @throws If it cannot be activated. It is then not saved, but still becomes `value`, so that it need not be retried.
   */
  replace(value: T): void {
    this.#value = value;
    this.#activate(value);
    this.save(value);
  }

  /** Like `replace`, for a snapshot that the caller activates. The file is written in the background. */
  save(value: T): void {
    this.#value = value;
    this.file?.keep(this.#format.format(value));
    this.#cache.onSave?.();
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  async flush(): Promise<void> {
    await this.file?.flush();
  }

  /** Like `flush`, but a write that fails is no longer retried. */
  async close(): Promise<void> {
    await this.file?.close();
  }
}
