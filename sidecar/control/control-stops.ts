// The stops that the control plane sends to a sidecar. Their revision never decreases, and they persist across
// restarts. The sidecar reports them when it connects, so that a restored control plane can recover them.

import { join } from 'node:path';
import type { StopAction } from '../../core/stops/stop-action.ts';
import { parseStopList } from '../../core/stops/stop-list.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { SavedFile } from '../../lib/state-file/saved-file.ts';
import { STOPS_FILE } from './state/saved-policies.ts';

/**
 * Maximum size of the reported list of stops. A longer list is omitted, because a replica would reject the entire hello
 * message.
 */
const MAX_REPORT_BYTES = 2 ** 18;

export class ControlStops {
  readonly #changed: (stops: readonly StopAction[]) => void;
  /** The saved stops file; undefined if nothing is persisted. */
  readonly file: SavedFile | undefined;
  #revision = -1;
  #text = '';

  constructor(folder: string | undefined, log: Log, changed: (stops: readonly StopAction[]) => void) {
    this.#changed = changed;
    this.file = folder === undefined ? undefined : new SavedFile(join(folder, STOPS_FILE), 'stops', log);
  }

  /** The active list as it was received, for `Hello.stops`; empty if there is none. */
  get report(): string {
    return Buffer.byteLength(this.#text) > MAX_REPORT_BYTES ? '' : this.#text;
  }

  /** Applies the stops that an earlier process saved. An unusable file is logged and ignored. Never rejects. */
  async resume(): Promise<void> {
    await this.file?.resume((text) => this.#apply(text));
  }

  /**
   * Applies and saves a replica's list of stops, if it is newer. Returns the revision of the active list.
   * @throws Problem (INVALID) if the text is not a list of stops.
   */
  applyUpdate(text: string): number {
    if (this.#apply(text)) this.file?.keep(text);
    return this.#revision;
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  async close(): Promise<void> {
    await this.file?.close();
  }

  /** Applies the list. Returns false if it is not newer and has no new signature. */
  #apply(text: string): boolean {
    const list = parseStopList(text);
    if (list === undefined) throw new Problem('INVALID', 'invalid list of stops');
    // The same list may be resent with an additional signature, for example during an upgrade.
    const hasNewSignature = list.signatures?.some((signature) => !this.#text.includes(signature)) === true;
    if (list.revision < this.#revision || (list.revision === this.#revision && !hasNewSignature))
      return false;
    this.#revision = list.revision;
    this.#text = text;
    this.#changed(list.stops);
    return true;
  }
}
