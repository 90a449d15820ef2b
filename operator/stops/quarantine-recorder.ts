// Stores the quarantines that sidecars report, as stops. Their number is limited, so that there is always room for
// users' stops.

import { type Quarantine, toQuarantineAction } from '../../core/runaways/quarantine.ts';
import { activeAt, isSameTarget } from '../../core/stops/stop-action.ts';
import type { AdminListener } from '../../lib/admin/admin-event.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { announceStop } from './stop-announcement.ts';
import { MAX_STOPS, type StopRegister } from './stop-register.ts';

/** Two limits: active quarantines per namespace, and pending writes across all namespaces. */
export const MAX_OF_NAMESPACE = 32;

export class QuarantineRecorder {
  readonly #register: StopRegister;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #log: Pick<Log, 'warn'>;
  readonly #listener: AdminListener;
  #last = Promise.resolve();
  #waiting = 0;

  constructor(
    register: StopRegister,
    clock: Pick<Clock, 'wallMs'>,
    log: Pick<Log, 'warn'>,
    listener: AdminListener = {},
  ) {
    this.#register = register;
    this.#clock = clock;
    this.#log = log;
    this.#listener = listener;
  }

  /**
   * Stores a quarantine; writes are serialized. A quarantine that cannot be stored applies only at the sidecar that
   * reported it. Never rejects.
   */
  record(namespace: string, quarantine: Quarantine): Promise<void> {
    if (this.#waiting === MAX_OF_NAMESPACE) return this.#last;
    this.#waiting += 1;
    this.#last = this.#last
      .then(() => this.#store(namespace, quarantine))
      .catch((error) => this.#log.warn('failed to store a quarantine', { error }))
      .finally(() => {
        this.#waiting -= 1;
      });
    return this.#last;
  }

  async #store(namespace: string, quarantine: Quarantine): Promise<void> {
    const action = toQuarantineAction(quarantine, namespace, this.#clock.wallMs());
    const active = activeAt(await this.#register.stops(), action.atMs);
    const own = active.filter(({ target }) => target.runaway !== undefined && target.namespace === namespace);
    // The sidecar still enforces a quarantine that is not stored, but nobody can list it or lift it early.
    if (active.length >= MAX_STOPS / 2 || own.length >= MAX_OF_NAMESPACE) return;
    if (own.some(({ target }) => isSameTarget(target, action.target))) return;
    await this.#register.act(action);
    announceStop(action, this.#log, this.#listener);
  }
}
