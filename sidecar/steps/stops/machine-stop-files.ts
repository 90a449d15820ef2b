// The stop files that one process follows: the user's, and the copy in its own state folder (stop-copies.ts).

import type { StopAction } from '../../../core/stops/stop-action.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { LostFile } from '../../../lib/state-file/manifest.ts';
import type { State } from '../../state/open-state.ts';
import { findUncopied, mergeStops } from './stop-copies.ts';
import { StopFile, type StopFileContent } from './stop-file.ts';

/** The interval for polling the files. */
const POLL_MS = 200;

export type StopFileParts = {
  readonly clock: Clock;
  readonly log: Pick<Log, 'warn'>;
  /** Whether the stop can match a call of this process. */
  applies(stop: StopAction): boolean;
  /** Called with all actions, oldest first, whenever they may have changed. `loss` is set if some may be missing. */
  onChange(actions: readonly StopAction[], loss: LostFile | undefined): void;
};

export class MachineStopFiles {
  /** The file to which new actions are appended. */
  readonly primary: StopFile;
  readonly #copy: StopFile | undefined;
  readonly #mayWrite: boolean;
  readonly #parts: StopFileParts;
  /** Identifies the content that was last reported; undefined if it must be read again. */
  #version: string | undefined;
  readonly #lastRead = new Map<StopFile, StopAction[]>();
  #reading = Promise.resolve();
  #isFailing = false;

  /** Returns undefined if the process has no folder with stops. */
  static of({ userFolder, folder }: State, parts: StopFileParts): MachineStopFiles | undefined {
    const primary = userFolder ?? folder;
    return primary === undefined ? undefined : new MachineStopFiles(primary, folder, parts);
  }

  private constructor(primary: string, own: string | undefined, parts: StopFileParts) {
    this.primary = new StopFile(primary);
    this.#copy = own === undefined || own === primary ? undefined : new StopFile(own);
    this.#mayWrite = own !== undefined;
    this.#parts = parts;
  }

  /** Reads the files now and then periodically. Resolves to a function that ends the watch. */
  async watch(): Promise<() => Promise<void>> {
    let isWatching = true;
    const poll = async (): Promise<void> => {
      if (!isWatching) return;
      await this.read();
      this.#parts.clock.after(POLL_MS, () => void poll()).unref();
    };
    await poll();
    return () => {
      isWatching = false;
      // The copy must have a stop that was created just before the shutdown.
      return this.#copy === undefined ? this.#reading : this.read();
    };
  }

  /** Reports any change since the last read. Never rejects: after a failure, the stops stay unchanged. */
  read(): Promise<void> {
    this.#reading = this.#reading
      .then(() => this.#readChanges())
      .catch((error: unknown) => this.#warn(error));
    return this.#reading;
  }

  async #readChanges(): Promise<void> {
    const versionOf = (file: StopFile | undefined) => file?.version().catch(() => 'inaccessible');
    const version = (await Promise.all([this.primary, this.#copy].map(versionOf))).join();
    if (version === this.#version) return;
    const [own, copy] = await Promise.all([
      this.#inspect(this.primary),
      this.#copy && this.#inspect(this.#copy),
    ]);
    const [merged, loss] = [mergeStops(copy?.actions ?? [], own.actions), own.loss ?? copy?.loss];
    this.#parts.onChange(merged, loss);
    if (this.#mayWrite) await this.#save(own, copy, merged);
    // Accepting a loss changes only the manifest, so the files are read until that has happened.
    this.#version = loss === undefined ? version : undefined;
    this.#isFailing = false;
  }

  /** A folder that this user cannot enter must not hide the stops in the other one, nor lift its own. */
  async #inspect(file: StopFile): Promise<StopFileContent> {
    const content = await file.inspect().catch((error: unknown) => {
      this.#parts.log.warn('failed to access a stop file: new stops in it do not apply', { error });
      return { actions: this.#lastRead.get(file) ?? [], loss: undefined, newMark: undefined };
    });
    this.#lastRead.set(file, content.actions);
    return content;
  }

  async #save(
    own: StopFileContent,
    copy: StopFileContent | undefined,
    merged: readonly StopAction[],
  ): Promise<void> {
    const { applies, clock } = this.#parts;
    this.primary.adopt(own);
    if (this.#copy === undefined || copy === undefined) return;
    this.#copy.adopt(copy);
    for (const action of findUncopied(copy.actions, merged, applies, clock.wallMs()))
      await this.#copy.append(action);
  }

  #warn(error: unknown): void {
    if (!this.#isFailing) this.#parts.log.warn('failed to copy stops into the state folder', { error });
    this.#isFailing = true;
  }
}
