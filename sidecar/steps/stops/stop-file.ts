// The stop file, which stores a user's stops on this machine. It has one line per stop or resume, and all of the user's
// flyball processes watch it. Each line is appended in one write, so writers need no lock. The file also serves as the
// history.
//
// While the disk is full, lines go to a spare file in shared memory, which is read as a continuation of the main file.
// The next successful append moves them to disk.

import type { Stats } from 'node:fs';
import { appendFile, lstat, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { hashString } from '../../../core/common/hash-string.ts';
import { applyAction, parseAction, type StopAction, toActionData } from '../../../core/stops/stop-action.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { isOutOfSpace } from '../../../lib/state-file/full-disk.ts';
import { appendLines, parseJsonLines } from '../../../lib/state-file/json-lines.ts';
import { isMissing } from '../../../lib/state-file/replace-file.ts';

/** The interval for polling the file. */
const POLL_MS = 200;

/** An in-memory file system on Linux. /tmp is not used, because it is often on the same disk as the state folder. */
const MEMORY = '/dev/shm';

export class StopFile {
  readonly path: string;
  readonly #sparePath: string;

  /** `folder` is the user's state folder. */
  constructor(folder: string) {
    this.path = join(folder, 'stops.jsonl');
    this.#sparePath = join(MEMORY, `flyball-stops-${process.getuid?.()}-${hashString(this.path)}.jsonl`);
  }

  /**
   * Returns every action, oldest first, or none if the file is missing. Corrupt lines are skipped.
   * @throws Error (as a rejection) from the file system if the file cannot be read.
   */
  async read(): Promise<StopAction[]> {
    const { saved, unsaved } = await this.#texts();
    return parseJsonLines(`${saved}\n${unsaved}`).flatMap((value) => parseAction(value) ?? []);
  }

  /**
   * Appends an action and resolves to where it was written. A write to disk is durable.
   * @throws Error (as a rejection) from the file system if the write fails.
   */
  async append(action: StopAction): Promise<'disk' | 'memory'> {
    const { saved, unsaved } = await this.#texts();
    const line = `${JSON.stringify(toActionData(action))}\n`;
    // A crash or an editor may have left an unterminated line.
    const start = /[^\n]/.test(saved.slice(-1)) ? '\n' : '';
    try {
      await appendLines(this.path, start + unsaved + line, { flush: true });
    } catch (error) {
      if (isOutOfSpace(error) && (await this.#appendSpare(line))) return 'memory';
      throw error;
    }
    if ((await this.#findSpare()) !== undefined) await rm(this.#sparePath, { force: true });
    return 'disk';
  }

  /**
   * Watches the file, and resolves to a function that ends the watch. Calls `changed` with all actions once before
   * resolving, and again whenever the file changes. If the file becomes unreadable, the error is logged once and the
   * stops stay unchanged.
   */
  async watch(
    changed: (actions: readonly StopAction[]) => void,
    log: Pick<Log, 'warn'>,
    clock: Clock,
  ): Promise<() => void> {
    let version = versionOf(undefined, undefined);
    let isFailing = false;
    let isWatching = true;
    const poll = async (): Promise<void> => {
      if (!isWatching) return;
      try {
        const found = await stat(this.path).catch(orWhenMissing(undefined));
        const now = versionOf(found, await this.#findSpare());
        if (now !== version) changed(await this.read());
        version = now;
        isFailing = false;
      } catch (error) {
        if (!isFailing)
          log.warn('failed to read stops: the current stops remain active', { file: this.path, error });
        isFailing = true;
      }
      clock.after(POLL_MS, () => void poll()).unref();
    };
    await poll();
    return () => {
      isWatching = false;
    };
  }

  /** Reads the spare file first, so that lines moved to disk in the meantime are seen exactly once. */
  async #texts(): Promise<{ readonly saved: string; readonly unsaved: string }> {
    const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(orWhenMissing(''));
    const spare = (await this.#findSpare()) === undefined ? '' : await read(this.#sparePath);
    const saved = await read(this.path);
    return { saved, unsaved: saved.includes(spare) ? '' : spare };
  }

  /**
   * Finds the spare file. It is ignored if another user created it, so that other users cannot stop or resume anything.
   */
  async #findSpare(): Promise<Stats | undefined> {
    const found = await lstat(this.#sparePath).catch(() => undefined);
    const isOwn = found?.isFile() && found.uid === process.getuid?.() && (found.mode & 0o077) === 0;
    return isOwn ? found : undefined;
  }

  /** Appends to the spare file. Returns false on failure. */
  async #appendSpare(line: string): Promise<boolean> {
    const flag = (await this.#findSpare()) === undefined ? 'ax' : 'a';
    return appendFile(this.#sparePath, line, { flag, mode: 0o600 }).then(
      () => true,
      () => false,
    );
  }
}

function versionOf(...files: readonly (Stats | undefined)[]): string {
  return files.map((file) => file && `${file.ino} ${file.size} ${file.mtimeMs}`).join();
}

/** The stops that remain after these actions. Some may have expired since the last action. */
export function replay(actions: readonly StopAction[]): StopAction[] {
  return actions.reduce(applyAction, []);
}

function orWhenMissing<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (isMissing(error)) return value;
    throw error;
  };
}
