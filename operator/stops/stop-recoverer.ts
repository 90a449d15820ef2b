// Recovers the stops that etcd has lost, from a list that a sidecar or this replica still has: design/adr/0027-stops.md.

import type { StopList } from '../../core/stops/stop-list.ts';
import type { AdminListener } from '../../lib/admin/admin-event.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { StopRegister } from './stop-register.ts';

const RETRY_MS = 1_000;

/** The maximum number of lists whose results are cached. */
const MAX_RESULTS = 1_000;

export type RecovererOptions = AdminListener & { readonly log: Pick<Log, 'warn'> };

export class StopRecoverer {
  readonly #clock: Clock;
  readonly #register: StopRegister;
  readonly #options: RecovererOptions;
  /** Recovery results, keyed by list revision, which most sidecars share. */
  readonly #results = new Map<number, Promise<number>>();
  #isClosed = false;

  constructor(register: StopRegister, options: RecovererOptions, clock: Clock) {
    this.#clock = clock;
    this.#register = register;
    this.#options = options;
  }

  /**
   * Merges an authentic list into etcd, and retries until that succeeds. `source` names the origin of the list, for the
   * log. Resolves to the first revision that includes the list. If etcd is full, resolves to 0 immediately, because new
   * stops must still reach the sidecar. Never rejects.
   */
  recover(list: StopList, source: string): Promise<number> {
    if (this.#results.size === MAX_RESULTS) this.forgetResults();
    const result =
      this.#results.get(list.revision) ??
      new Promise<number>((resolve) => void this.#merge(list, source, resolve));
    this.#results.set(list.revision, result);
    return result;
  }

  /**
   * Clears the cached results. Call it when etcd has lost data, which may include the results of earlier recoveries.
   */
  forgetResults(): void {
    this.#results.clear();
  }

  /** Ends all retries. */
  close(): void {
    this.#isClosed = true;
  }

  async #merge(list: StopList, source: string, resolve: (revision: number) => void): Promise<void> {
    const { log, onAdminEvent } = this.#options;
    for (let attempt = 1; !this.#isClosed; attempt++) {
      try {
        const { revision, actions } = await this.#register.recover(list);
        for (const action of actions) {
          const fields = { command: action.kind, name: source, value: JSON.stringify(action.target) };
          log.warn('recovered a stop or resume that etcd had lost', fields);
          onAdminEvent?.({ kind: 'stop', action });
        }
        return resolve(revision);
      } catch (error) {
        if (attempt === 1) log.warn('failed to recover stops; retrying', { name: source, error });
        if (toProblem(error).code === 'EXHAUSTED') resolve(0);
        await sleep(this.#clock, RETRY_MS, { ref: false });
      }
    }
  }
}
