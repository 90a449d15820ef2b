// The stops of a control plane at one sidecar: they only go forward, and persist across its restarts.

import { join } from 'node:path';
import type { StopAct } from '../../core/stop/stop-act.ts';
import { parseStopList } from '../../core/stop/stop-list.ts';
import type { Log } from '../../runtime/log.ts';
import { Problem } from '../../runtime/problem.ts';
import { KeptFile } from '../state-file/kept-file.ts';

export class ControlStops {
  readonly #changed: (stops: readonly StopAct[]) => void;
  /** Undefined where nothing persists. */
  readonly #file: KeptFile | undefined;
  #revision = -1;

  constructor(folder: string | undefined, log: Log, changed: (stops: readonly StopAct[]) => void) {
    this.#changed = changed;
    this.#file =
      folder === undefined ? undefined : new KeptFile(join(folder, 'control-stops.json'), 'stops', log);
  }

  /** Begins with what an earlier process had. A file that cannot be used is logged and ignored. Never rejects. */
  async resume(): Promise<void> {
    await this.#file?.resume((text) => this.#apply(text));
  }

  /** Takes what a replica has sent; every replica sends the same, some earlier than others. Throws a Problem (INVALID) for what is no list. */
  take(text: string): void {
    if (this.#apply(text)) this.#file?.keep(text);
  }

  /** Resolves once nothing is left to write. Never rejects. */
  async close(): Promise<void> {
    await this.#file?.close();
  }

  /** False where it is not newer. */
  #apply(text: string): boolean {
    const list = parseStopList(text);
    if (list === undefined) throw new Problem('INVALID', 'it is no list of stops');
    if (list.revision <= this.#revision) return false;
    this.#revision = list.revision;
    this.#changed(list.stops);
    return true;
  }
}
