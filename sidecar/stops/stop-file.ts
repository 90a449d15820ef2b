// The stops of one user on one machine: a file with one line per stop or resume, which all of the user's flyball
// processes watch. Each line is appended in one write, so writers need no lock and the file is also the history.

import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { applyAct, parseAct, type StopAct, toActData } from '../../core/stop/stop-act.ts';
import type { Log } from '../../runtime/log.ts';
import { appendLines, parseJsonLines } from '../state-file/json-lines.ts';
import { isMissing } from '../state-file/replace-file.ts';

/** The interval for polling the file. */
const POLL_MS = 200;

export class StopFile {
  readonly path: string;

  /** `folder`: the user's state folder. */
  constructor(folder: string) {
    this.path = join(folder, 'stops.jsonl');
  }

  /**
   * Every act, oldest first; none if the file is missing. Damaged lines are skipped. Rejects with the system's error.
   */
  async read(): Promise<StopAct[]> {
    return parseJsonLines(await this.#text()).flatMap((value) => parseAct(value) ?? []);
  }

  /** Durable when it resolves. Rejects with the system's error. */
  async append(act: StopAct): Promise<void> {
    // A crash or an editor may have left a line open.
    const start = /[^\n]/.test((await this.#text()).slice(-1)) ? '\n' : '';
    await appendLines(this.path, `${start}${JSON.stringify(toActData(act))}\n`, { flush: true });
  }

  /**
   * Calls `changed` with all acts before it resolves, and whenever the file changes. While the file is unreadable the
   * stops stay unchanged, which is logged once. Resolves to a function that ends the watch.
   */
  async watch(changed: (acts: readonly StopAct[]) => void, log: Pick<Log, 'warn'>): Promise<() => void> {
    let version = 'missing';
    let isFailing = false;
    let isWatching = true;
    const poll = async (): Promise<void> => {
      if (!isWatching) return;
      try {
        const found = await stat(this.path).catch(orWhenMissing(undefined));
        const now = found === undefined ? 'missing' : `${found.ino} ${found.size} ${found.mtimeMs}`;
        if (now !== version) changed(await this.read());
        version = now;
        isFailing = false;
      } catch (error) {
        if (!isFailing) log.warn('stops cannot be read: they stay as they are', { file: this.path, error });
        isFailing = true;
      }
      setTimeout(poll, POLL_MS).unref();
    };
    await poll();
    return () => {
      isWatching = false;
    };
  }

  #text(): Promise<string> {
    return readFile(this.path, 'utf8').catch(orWhenMissing(''));
  }
}

/** The stops that remain after these acts. Some may have expired since the last act. */
export function replay(acts: readonly StopAct[]): StopAct[] {
  return acts.reduce(applyAct, []);
}

function orWhenMissing<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (isMissing(error)) return value;
    throw error;
  };
}
