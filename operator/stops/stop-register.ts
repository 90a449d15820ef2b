// Reads and changes the stops in etcd. stop-layout.ts describes the keys.

import { isSuperseded } from '../../core/stops/hub-stops.ts';
import {
  activeAt,
  applyAction,
  hasEffect,
  isSameTarget,
  parseActions,
  parseHistory,
  type StopAction,
  toActionData,
} from '../../core/stops/stop-action.ts';
import { formatStopList, NO_STOPS, parseStopList, type StopList } from '../../core/stops/stop-list.ts';
import { planRecovery } from '../../core/stops/stop-recovery.ts';
import { checkProtection } from '../../lib/admin/rights.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { isAsRead, type Reading, type Store } from '../store/store.ts';
import {
  ACTIONS_PREFIX,
  ACTIVE_KEY,
  isRecovering,
  RECOVERED_PREFIX,
  RECOVERY_PREFIX,
  recordKey,
  revisionOf,
} from './stop-layout.ts';

/**
 * The maximum number of stops. Every call is checked against every stop, and every sidecar receives them all. The
 * global stop is exempt.
 */
export const MAX_STOPS = 256;

/**
 * The outcome of a stop or resume. `unchanged` means that no stop matched the target of the resume. `full` means that
 * there are already MAX_STOPS other stops.
 */
export type ActionOutcome = 'done' | 'unchanged' | 'full';

/** `revision` is the stop list's revision after recovery, and `actions` are the changes made. */
export type Recovered = { readonly revision: number; readonly actions: readonly StopAction[] };

/** The actions that led to one revision. For a recovery, `lostRevision` is the revision of the list that it merged. */
type HistoryRecord = Recovered & { readonly lostRevision?: number };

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

  /**
   * Returns every action, in the order in which they were stored.
   *
   * @throws If the store operation fails.
   */
  async history(): Promise<StopAction[]> {
    return (await this.#records()).flatMap(({ actions }) => actions);
  }

  /**
   * Returns the current stop list.
   *
   * @throws If the store operation fails.
   */
  async list(): Promise<StopList> {
    return toList(await this.#store.read(ACTIVE_KEY));
  }

  /** Like `list`, without the revision. */
  async stops(): Promise<readonly StopAction[]> {
    return (await this.list()).stops;
  }

  /**
   * Applies the action, timestamped by this replica's clock. At a hub, its `hubRevision` becomes that of the new list.
   *
   * @throws If `checkProtection` fails, or if the store fails, in which case the action may still have been applied.
   */
  async act(given: StopAction): Promise<ActionOutcome> {
    for (;;) {
      const reading = await this.#store.read(ACTIVE_KEY);
      const before = toList(reading);
      const atMs = Math.floor(this.#clock.wallMs());
      // Derive the revision from the clock, so that sidecars still accept actions after etcd has been restored.
      const revision = Math.max(before.revision + 1, atMs);
      const action = stamp(given, atMs, revision);
      checkProtection(before.stops, action);
      const isEffective = hasEffect(before.stops, action);
      const isRecorded = isEffective || (await this.#mayLiftLostStop(action));
      if (!isRecorded || isSuperseded(before.stops, action)) return 'unchanged';
      const after = { revision, stops: applyAction(before.stops, action) };
      if (exceedsBound(action, after.stops)) return 'full';
      if (await this.#replace(reading, after, ACTIONS_PREFIX, toActionData(action)))
        return isEffective ? 'done' : 'unchanged';
    }
  }

  /**
   * Merges an authentic list that etcd may have lost, as `planRecovery` does. Does nothing if etcd already has that
   * list's revision, or has merged a later one.
   *
   * @throws If the store operation fails; it is safe to retry.
   */
  async recover(lost: StopList): Promise<Recovered> {
    for (;;) {
      const reading = await this.#store.read(ACTIVE_KEY);
      const before = toList(reading);
      const records = await this.#records();
      if (
        records.some(
          ({ revision, lostRevision = 0 }) => revision === lost.revision || lostRevision >= lost.revision,
        )
      )
        return { revision: records.at(-1)?.revision ?? 0, actions: [] };
      const wallMs = Math.floor(this.#clock.wallMs());
      // Earlier recoveries merged older lists, which this one supersedes.
      const later = records.filter(
        ({ revision, lostRevision }) => revision > lost.revision && lostRevision === undefined,
      );
      const changes = planRecovery(
        lost,
        later.flatMap(({ actions }) => actions),
        before.stops,
        wallMs,
      );
      const revision = Math.max(before.revision + 1, lost.revision + 1, wallMs);
      const stops = changes.reduce(applyAction, activeAt(before.stops, wallMs));
      const actions = changes.map((action) => ({ ...action, recoveredAtMs: wallMs }));
      const record = { lostRevision: lost.revision, actions: actions.map(toActionData) };
      if (await this.#replace(reading, { revision, stops }, RECOVERED_PREFIX, record))
        return { revision, actions };
    }
  }

  /**
   * Whether a resume must be recorded although it matches no stop. During recovery, a sidecar may still report the stop
   * that it is meant to lift. A hub's clusters may do so at any time.
   */
  async #mayLiftLostStop(resume: StopAction): Promise<boolean> {
    return isAtHub(resume) || isRecovering(await this.#store.read(RECOVERY_PREFIX), resume.atMs);
  }

  /** Writes a new list and its record. Resolves to false if the list has changed since `reading`. */
  async #replace(reading: Reading, list: StopList, prefix: string, record: object): Promise<boolean> {
    const { kind } = await this.#store.write(
      [isAsRead(ACTIVE_KEY, reading.entries[0])],
      [
        { kind: 'put', key: ACTIVE_KEY, value: formatStopList(list) },
        { kind: 'put', key: recordKey(prefix, list.revision), value: JSON.stringify(record) },
      ],
    );
    return kind === 'written';
  }

  /** Returns the history records in ascending order of revision. */
  async #records(): Promise<HistoryRecord[]> {
    const [actions, recoveries] = await Promise.all([
      this.#store.read(ACTIONS_PREFIX),
      this.#store.read(RECOVERED_PREFIX),
    ]);
    return [
      ...actions.entries.map(({ key, value }) => ({
        revision: revisionOf(key),
        actions: parseActions([parseJsonMap(value)]),
      })),
      ...recoveries.entries.map(({ key, value }) => {
        const { lostRevision, actions } = parseJsonMap(value);
        return {
          revision: revisionOf(key),
          lostRevision: Number(lostRevision),
          actions: parseHistory(actions),
        };
      }),
    ].sort((a, b) => a.revision - b.revision);
  }
}

function isAtHub({ hubRevision, origin }: StopAction): boolean {
  return hubRevision !== undefined && origin === undefined;
}

function stamp(action: StopAction, atMs: number, revision: number): StopAction {
  return { ...action, atMs, ...(isAtHub(action) && { hubRevision: revision }) };
}

/**
 * Whether an action would exceed MAX_STOPS. Resumes and the global stop are exempt, because they must work even if a
 * recovery has left more stops than that. So are the copies of a hub's stops, which the hub bounds.
 */
function exceedsBound(action: StopAction, after: readonly StopAction[]): boolean {
  const isCounted = ({ kind, target, origin }: StopAction): boolean =>
    kind === 'stop' && origin === undefined && !isSameTarget(target, {});
  return isCounted(action) && after.filter(isCounted).length > MAX_STOPS;
}

/** Parses the stop list. An unreadable list gets revision 0, so that no sidecar lifts a stop because of it. */
function toList({ entries: [entry] }: Reading): StopList {
  return parseStopList(entry?.value ?? '') ?? NO_STOPS;
}
