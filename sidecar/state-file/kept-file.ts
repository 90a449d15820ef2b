// A file of the state folder that always gets the newest of what it is given.

import { readFile } from 'node:fs/promises';
import type { Log } from '../../runtime/log.ts';
import { isMissing, replaceFile } from './replace-file.ts';

/** In a folder that one process has to itself. */
export class KeptFile {
  readonly path: string;
  readonly #what: string;
  readonly #log: Log;
  /** The newest that is not written yet. */
  #due: string | undefined;
  #writing: Promise<void> | undefined;
  #isFailing = false;

  /** `what`: its content in the plural, for the log. */
  constructor(path: string, what: string, log: Log) {
    this.path = path;
    this.#what = what;
    this.#log = log;
  }

  /** Gives `use` what an earlier process kept. A file that cannot be read, or for which `use` throws, is logged and ignored. Never rejects. */
  async resume(use: (text: string) => unknown): Promise<void> {
    try {
      use(await readFile(this.path, 'utf8'));
    } catch (error) {
      if (!isMissing(error))
        this.#log.warn(`kept ${this.#what} cannot be used and are ignored`, { file: this.path, error });
    }
  }

  /** Replaces its text, in a moment. Where that fails the log says it once, and what was kept before stays. */
  keep(text: string): void {
    this.#due = text;
    this.#writing ??= this.#write();
  }

  /** Resolves once nothing is left to write. Never rejects. */
  async close(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    for (let due = this.#due; due !== undefined; due = this.#due) {
      this.#due = undefined;
      try {
        await replaceFile(this.path, due);
        this.#isFailing = false;
      } catch (error) {
        if (!this.#isFailing)
          this.#log.warn(`${this.#what} cannot be kept for the next start`, { file: this.path, error });
        this.#isFailing = true;
      }
    }
    this.#writing = undefined;
  }
}
