// A file in the state folder that is written in the background. If updates arrive faster than they can be written, only
// the newest is written.

import { readFile } from 'node:fs/promises';
import type { Log } from '../runtime/log.ts';
import { isMissing, replaceFile } from './replace-file.ts';

const RETRY_MS = 1_000;

/** A state file that is rewritten in the background. Only one process may use the file's folder. */
export class SavedFile {
  readonly path: string;
  readonly #what: string;
  readonly #log: Log;
  /** The newest text that is not written yet. */
  #due: string | undefined;
  #writing: Promise<void> | undefined;
  #retry: NodeJS.Timeout | undefined;
  #isFailing = false;
  #isClosed = false;
  #content: 'none' | 'unusable' | 'present' = 'none';

  /** `what` names the content in log messages, as a plural noun. */
  constructor(path: string, what: string, log: Log) {
    this.path = path;
    this.#what = what;
    this.#log = log;
  }

  /** What this process has last read from the file, or passed to `keep`. A missing file and an empty text are `none`. */
  get content(): 'none' | 'unusable' | 'present' {
    return this.#content;
  }

  /**
   * Passes the saved text to `callback`. If reading fails or `callback` throws, the file is logged and ignored. Never rejects.
   */
  async resume(callback: (text: string) => unknown): Promise<void> {
    try {
      const text = await readFile(this.path, 'utf8');
      callback(text);
      if (text !== '') this.#content = 'present';
    } catch (error) {
      if (isMissing(error)) return;
      this.#content = 'unusable';
      this.#log.warn(`failed to load saved ${this.#what}: ignoring them`, { file: this.path, error });
    }
  }

  /** Replaces the text in the background. A failure is logged once, and the old file stays until a retry succeeds. */
  keep(text: string): void {
    this.#content = text === '' ? 'none' : 'present';
    this.#due = text;
    this.#writing ??= this.#write();
  }

  /** Resolves once the newest text is written, or another attempt to write it has failed. Never rejects. */
  async flush(): Promise<void> {
    await this.#writing;
    if (this.#due === undefined) return;
    this.#writing ??= this.#write();
    await this.#writing;
  }

  /** Like `flush`, but also ends the retries, because another process may use the folder next. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.flush();
  }

  async #write(): Promise<void> {
    clearTimeout(this.#retry);
    for (let due = this.#due; due !== undefined; due = this.#due) {
      this.#due = undefined;
      try {
        await replaceFile(this.path, due);
        this.#isFailing = false;
      } catch (error) {
        if (!this.#isFailing)
          this.#log.warn(`failed to save ${this.#what} for the next start`, { file: this.path, error });
        this.#isFailing = true;
        if (this.#due !== undefined) continue;
        this.#due = due;
        if (!this.#isClosed) this.#retry = setTimeout(() => void this.flush(), RETRY_MS).unref();
        break;
      }
    }
    this.#writing = undefined;
  }
}
