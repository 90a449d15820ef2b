// The settings that a control plane sends to its sidecars, as text. Like policies, they persist across restarts. They
// do not come from environment variables or ConfigMaps, because a pod's owner could forge those.

import { join } from 'node:path';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { SavedFile } from '../../lib/state-file/saved-file.ts';

export class SentSettings {
  readonly #log: Log;
  /** The saved settings file; undefined if there is no state folder. */
  readonly file: SavedFile | undefined;
  #activate: (text: string) => void = () => undefined;
  #text = '';

  constructor(folder: string | undefined, log: Log) {
    this.#log = log;
    this.file =
      folder === undefined
        ? undefined
        : new SavedFile(join(folder, 'control-settings.json'), 'settings', log);
  }

  /**
   * Registers `activate`, which is called with each change; '' means no settings. `activate` must throw if it cannot
   * use the text.
   */
  onChange(activate: (text: string) => void): void {
    this.#activate = activate;
  }

  /** Applies the settings that an earlier process saved. Never rejects. */
  async resume(): Promise<void> {
    await this.file?.resume((text) => {
      if (!this.#apply(text)) throw new Problem('INVALID', 'the settings are invalid');
    });
  }

  /**
   * Applies the settings that the connected replicas offer. Replicas may disagree during a rollout, so the current
   * settings stay active while any replica still offers them.
   */
  applyOffered(offered: readonly string[]): void {
    const [text] = offered;
    if (text !== undefined && !offered.includes(this.#text) && this.#apply(text)) this.file?.keep(text);
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  async close(): Promise<void> {
    await this.file?.close();
  }

  #apply(text: string): boolean {
    this.#text = text;
    try {
      this.#activate(text);
      return true;
    } catch (error) {
      this.#log.error('failed to apply settings from the control plane: upgrade this sidecar', { error });
      return false;
    }
  }
}
