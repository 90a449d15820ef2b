// The settings that a control plane sends to its sidecars, as text. They persist across restarts, as its policies do.

import { join } from 'node:path';
import type { Log } from '../../runtime/log.ts';
import { KeptFile } from '../state-file/kept-file.ts';

export class SentSettings {
  readonly #log: Log;
  /** Undefined where nothing persists. */
  readonly #file: KeptFile | undefined;
  #activate: (text: string) => void = () => undefined;
  #text = '';

  constructor(folder: string | undefined, log: Log) {
    this.#log = log;
    this.#file =
      folder === undefined ? undefined : new KeptFile(join(folder, 'control-settings.json'), 'settings', log);
  }

  /** `activate` gets each change, '' for no settings. It throws for what it cannot use. */
  follow(activate: (text: string) => void): void {
    this.#activate = activate;
  }

  /** Begins with what an earlier process had. Never rejects. */
  async resume(): Promise<void> {
    await this.#file?.resume((text) => this.#apply(text));
  }

  /** Takes what the connected replicas say. They differ while they are replaced: the old holds as long as one of them says it. */
  take(offered: readonly string[]): void {
    const [text] = offered;
    if (text !== undefined && !offered.includes(this.#text) && this.#apply(text)) this.#file?.keep(text);
  }

  /** Resolves once nothing is left to write. Never rejects. */
  async close(): Promise<void> {
    await this.#file?.close();
  }

  #apply(text: string): boolean {
    this.#text = text;
    try {
      this.#activate(text);
      return true;
    } catch (error) {
      this.#log.error('the settings of the control plane cannot be used: upgrade this sidecar', { error });
      return false;
    }
  }
}
