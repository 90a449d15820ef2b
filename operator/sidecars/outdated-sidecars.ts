// Reports the sidecars that a replica rejects because they are older than version 0.7. Each of them tries again every
// few seconds, and a fleet can have thousands.

import { BoundedMap } from '../../core/common/bounded-map.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';

const MAX_NAMES = 1_000;

/** A sidecar that has not tried again for this long has stopped. */
const RECENT_MS = 60_000;

/** A rejection is logged at most this often. */
const QUIET_MS = 600_000;

export class OutdatedSidecars {
  readonly #clock: Clock;
  readonly #log: Pick<Log, 'error'>;
  /** Each sidecar's last attempt, by NAMESPACE/NAME. */
  readonly #rejected = new BoundedMap<{ readonly sidecar: SidecarIdentity; readonly atMs: number }>(
    MAX_NAMES,
  );
  #quietUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, log: Pick<Log, 'error'>) {
    this.#clock = clock;
    this.#log = log;
  }

  /** The sidecars that are still trying to connect. They may allow calls under the policies that they have. */
  get recent(): readonly SidecarIdentity[] {
    const sinceMs = this.#clock.nowMs() - RECENT_MS;
    return [...this.#rejected.values()].flatMap(({ sidecar, atMs }) => (atMs > sinceMs ? sidecar : []));
  }

  /** Records a rejection, and returns the message for the sidecar. */
  reject(sidecar: SidecarIdentity): string {
    const [name, nowMs] = [nameOf(sidecar), this.#clock.nowMs()];
    const message = `rejected a sidecar that is older than version 0.7: upgrade it (in Kubernetes: kubectl flyball upgrade -n ${sidecar.namespace})`;
    this.#rejected.set(name, { sidecar, atMs: nowMs });
    if (nowMs >= this.#quietUntilMs) {
      this.#quietUntilMs = nowMs + QUIET_MS;
      this.#log.error(message, { name, version: sidecar.version });
    }
    return message;
  }

  /** Call it for each accepted sidecar, which may be the upgrade of a rejected one. */
  forget(sidecar: SidecarIdentity): void {
    this.#rejected.delete(nameOf(sidecar));
  }
}
