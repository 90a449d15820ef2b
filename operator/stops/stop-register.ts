// The stops of a control plane, in etcd below /flyball/v1/stops/:
//
//   active                   the stops that the last action left
//   acts/001798222092000     one action, by its revision. Written once, together with `active`.
//
// Stops are separate from the registry, so that users can stop an agent even if the policies are invalid or damaged.

import {
  applyAction,
  hasEffect,
  isSameTarget,
  parseAction,
  type StopAction,
  toActionData,
} from '../../core/stops/stop-action.ts';
import { formatStopList, NO_STOPS, parseStopList, type StopList } from '../../core/stops/stop-list.ts';
import { checkProtection } from '../../lib/admin/rights.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { isAsRead, KEY_PREFIX, type Reading, type Store } from '../store/store.ts';

const ACTIVE_KEY = `${KEY_PREFIX}v1/stops/active`;
const ACTIONS_PREFIX = `${KEY_PREFIX}v1/stops/acts/`;

/**
 * Each call is compared with each stop, and every sidecar gets all stops. The stop of everything does not count here.
 */
export const MAX_STOPS = 256;

/** unchanged: a resume found no stop with its target. full: there are MAX_STOPS others. */
export type ActionOutcome = 'done' | 'unchanged' | 'full';

export class StopRegister {
  readonly #store: Store;
  readonly #clock: Pick<Clock, 'wallMs'>;

  constructor(store: Store, clock: Pick<Clock, 'wallMs'>) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Calls `changed` once the stops are known, and after each action. Returns a function that stops the watch. */
  watch(changed: (list: StopList) => void): () => void {
    return this.#store.watch(ACTIVE_KEY, (reading) => changed(toList(reading)));
  }

  /** Every action, the oldest first. Rejects with the Problems of the store. */
  async history(): Promise<StopAction[]> {
    const { entries } = await this.#store.read(ACTIONS_PREFIX);
    return entries.flatMap(({ value }) => parseAction(parseJsonMap(value)) ?? []);
  }

  /** The stops that the last action left. Rejects with the Problems of the store. */
  async stops(): Promise<readonly StopAction[]> {
    return toList(await this.#store.read(ACTIVE_KEY)).stops;
  }

  /**
   * Applies the action, timed by this replica's clock. Rejects with the Problems of the store; it may have been applied
   * then. Also rejects as `checkProtection` does.
   */
  async act(given: StopAction): Promise<ActionOutcome> {
    for (;;) {
      const reading = await this.#store.read(ACTIVE_KEY);
      const before = toList(reading);
      const action = { ...given, atMs: Math.floor(this.#clock.wallMs()) };
      checkProtection(before.stops, action);
      if (!hasEffect(before.stops, action)) return 'unchanged';
      // The revision follows the clock, so that sidecars also accept acts after etcd was restored.
      const after = {
        revision: Math.max(before.revision + 1, action.atMs),
        stops: applyAction(before.stops, action),
      };
      if (after.stops.filter(({ target }) => !isSameTarget(target, {})).length > MAX_STOPS) return 'full';
      const actionKey = ACTIONS_PREFIX + String(after.revision).padStart(15, '0');
      const { kind } = await this.#store.write(
        [isAsRead(ACTIVE_KEY, reading.entries[0])],
        [
          { kind: 'put', key: ACTIVE_KEY, value: formatStopList(after) },
          { kind: 'put', key: actionKey, value: JSON.stringify(toActionData(action)) },
        ],
      );
      if (kind === 'written') return 'done';
    }
  }
}

/** An unreadable list gets revision 0, so no sidecar lifts a stop because of it. */
function toList({ entries: [entry] }: Reading): StopList {
  return parseStopList(entry?.value ?? '') ?? NO_STOPS;
}
