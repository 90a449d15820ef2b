// The stop file, which stores a user's stops on this machine. It has one line per stop or resume, and all of the user's
// flyball processes watch it. Each line is appended in one write, so writers need no lock. The file also serves as the
// history. The folder's manifest has a digest of its lines, so a line that disappears is noticed.
//
// While the disk is full, lines go to a spare file in shared memory, which is read as a continuation of the main file.
// The next successful append moves them to disk.

import type { Stats } from 'node:fs';
import { appendFile, lstat, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { hashString } from '../../../core/common/hash-string.ts';
import { applyAction, parseAction, type StopAction, toActionData } from '../../../core/stops/stop-action.ts';
import { isOutOfSpace } from '../../../lib/state-file/full-disk.ts';
import { appendLines, parseJsonLines } from '../../../lib/state-file/json-lines.ts';
import { ACCEPTED, type FileMark, LostFile, ManifestEntry } from '../../../lib/state-file/manifest.ts';
import { isMissing } from '../../../lib/state-file/replace-file.ts';

export const STOPS_FILE = 'stops.jsonl';

/** An in-memory file system on Linux. /tmp is not used, because it is often on the same disk as the state folder. */
const MEMORY = '/dev/shm';

export type StopFileContent = {
  /** The readable actions, oldest first. */
  readonly actions: StopAction[];
  /** Set if the file cannot be read, or lacks actions that it once had. */
  readonly loss: LostFile | undefined;
  /** The mark of the lines on disk, if the manifest lags behind them. */
  readonly newMark: FileMark | undefined;
};

export class StopFile {
  readonly path: string;
  readonly #entry: ManifestEntry;
  readonly #sparePath: string;

  constructor(folder: string) {
    this.#entry = new ManifestEntry(folder, STOPS_FILE);
    this.path = this.#entry.path;
    this.#sparePath = join(MEMORY, `flyball-stops-${process.getuid?.()}-${hashString(this.path)}.jsonl`);
  }

  /**
   * Returns every action, oldest first, or none if there has never been a file.
   * @throws LostFile or an error from the file system (as a rejection) if some actions may be missing.
   */
  async read(): Promise<StopAction[]> {
    const { actions, loss } = await this.inspect();
    if (loss !== undefined) throw loss;
    return actions;
  }

  /**
   * Reads what is readable. A corrupt line that was never confirmed, such as one that a crash has torn, is skipped.
   * @throws Error (as a rejection) from the file system if the folder cannot be accessed.
   */
  async inspect(): Promise<StopFileContent> {
    const mark = this.#entry.read();
    const texts = await this.#texts().catch(async (error: NodeJS.ErrnoException) => {
      await stat(this.path);
      return new LostFile(this.#entry, `cannot be read (${error.code})`, error);
    });
    if (texts instanceof LostFile) return { actions: [], loss: texts, newMark: undefined };
    const lines = parseJsonLines(texts.saved);
    const actions = [...lines, ...parseJsonLines(texts.unsaved)].flatMap((value) => parseAction(value) ?? []);
    const isIntact =
      mark === undefined || mark === ACCEPTED || toMark(lines.slice(0, mark.writes)).id === mark.id;
    if (isIntact)
      return {
        actions,
        loss: undefined,
        newMark: lines.length > (mark?.writes ?? 0) ? toMark(lines) : undefined,
      };
    const symptom = texts.saved === '' ? 'is missing or empty' : 'lacks some of its lines';
    return { actions, loss: new LostFile(this.#entry, symptom), newMark: undefined };
  }

  /** Records in the manifest that the file has this content. A failure is ignored, because the manifest may lag. */
  adopt({ newMark }: StopFileContent): void {
    if (newMark !== undefined) attempt(() => this.#entry.write(newMark));
  }

  /**
   * Returns a string that changes whenever the content does.
   * @throws Error (as a rejection) from the file system if the folder cannot be accessed.
   */
  async version(): Promise<string> {
    const files = [await stat(this.path).catch(orWhenMissing(undefined)), await this.#findSpare()];
    return files.map((file) => file && `${file.ino} ${file.size} ${file.mtimeMs} ${file.mode}`).join();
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
    this.adopt(await this.inspect());
    return 'disk';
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

/** It depends only on the values, so an editor may change the spacing and the line endings. */
function toMark(lines: readonly unknown[]): FileMark {
  return { id: hashString(JSON.stringify(lines)).toString(36), writes: lines.length };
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
