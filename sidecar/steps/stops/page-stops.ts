// The stops that the web UI of one process shows and lifts. The user's other processes each need their own confirmation
// code, so they may still enforce a stop that was lifted here.

import {
  activeAt,
  isSameTarget,
  type StopAction,
  withLongestStops,
} from '../../../core/stops/stop-action.ts';
import { targetAsFlags } from '../../../core/stops/target-words.ts';
import type { StopResult } from '../../../lib/admin/admin.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { replay } from './stop-file.ts';
import type { StopSources } from './stop-sources.ts';

/** A stop that the process named `process` lifts only with its confirmation code. */
export type GuardedStop = { readonly process: string; readonly stop: StopAction };

export class PageStops {
  readonly #own: StopSources;
  readonly #listOthers: () => Promise<readonly GuardedStop[]>;

  /** `listOthers` asks the user's other processes, and never rejects. */
  constructor(own: StopSources, listOthers: () => Promise<readonly GuardedStop[]> = async () => []) {
    this.#own = own;
    this.#listOthers = listOthers;
  }

  /** Lists the user's stops, including those that do not apply to this process. */
  async list(wallMs: number): Promise<StopAction[]> {
    const others = (await this.#listOthers()).map(({ stop }) => stop);
    return activeAt(withLongestStops([...replay(this.#own.stopFileActions), ...others]), wallMs);
  }

  /**
   * See `StopSources.actConfirmed`.
   * @throws Problem (CONFLICT, as a rejection) after a resume, if another process still enforces the stop.
   */
  async act(action: StopAction): Promise<StopResult> {
    const isSame = ({ target }: StopAction): boolean => isSameTarget(target, action.target);
    const isHere = [...this.#own.actions, ...replay(this.#own.stopFileActions)].some(isSame);
    if (action.kind === 'stop' || isHere) await this.#own.actConfirmed(action);
    const left = action.kind === 'stop' ? [] : (await this.#listOthers()).filter(({ stop }) => isSame(stop));
    if (left.length === 0) return { outcome: 'done' };
    const names = [...new Set(left.map(({ process }) => process))].join(', ');
    const { namespace, ...named } = action.target;
    const flags = targetAsFlags(namespace === 'default' && named.agent ? named : action.target);
    throw new Problem(
      'CONFLICT',
      `The stop is lifted in this process, but still applies in ${names}. Each process needs its own confirmation code: run flyball resume ${flags}, or use flyball page.`,
    );
  }
}
