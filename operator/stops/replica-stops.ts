// The stops that one replica sends to sidecars. They include the stops in etcd, and any that the replica failed to
// write because etcd is full.
//
// Every sidecar is connected to every replica, and applies the list with the highest revision. So one replica can
// enforce a stop everywhere without etcd. It writes the stop as soon as etcd has space.

import {
  activeAt,
  applyAction,
  findProtected,
  isSameStop,
  type StopAction,
} from '../../core/stops/stop-action.ts';
import { NO_STOPS, parseStopList, type StopList } from '../../core/stops/stop-list.ts';
import { checkProtection } from '../../lib/admin/rights.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { Store } from '../store/store.ts';
import { type RecovererOptions, StopRecoverer } from './stop-recoverer.ts';
import { type ActionOutcome, MAX_STOPS, StopRegister } from './stop-register.ts';
import { StopSigner } from './stop-signer.ts';

const RETRY_MS = 1_000;

/** How a replica handles the list that a sidecar reports when it connects. */
export type ReportVerdict =
  | { readonly kind: 'ignored' }
  /** The list contains a stop that etcd may have lost, but the list has no valid signature. */
  | { readonly kind: 'unverified' }
  /**
   * The list is being merged. Sending a list older than `revision` would make the sidecar drop stops. Never rejects.
   */
  | { readonly kind: 'recovering'; readonly revision: Promise<number> };

export class ReplicaStops {
  readonly #register: StopRegister;
  readonly #clock: Clock;
  readonly #signer: StopSigner;
  readonly #recoverer: StopRecoverer;
  #stored = NO_STOPS;
  #hasStored = false;
  #unsaved: readonly StopAction[] = [];
  /** The revision of the last list that this replica created; 0 once etcd has a later one. */
  #revision = 0;
  #changed: ((list: StopList) => void) | undefined;
  #retry: Timer | undefined;

  constructor(store: Store, clock: Clock, options: RecovererOptions) {
    this.#register = new StopRegister(store, clock);
    this.#signer = new StopSigner(store, clock);
    this.#recoverer = new StopRecoverer(this.#register, options, clock);
    this.#clock = clock;
  }

  /** Like `StopRegister.watch`, for one watcher. Lists without unsaved stops are signed. */
  watch(changed: (list: StopList) => void): () => void {
    this.#changed = changed;
    const send = (): void => {
      if (!this.#hasStored || !this.#signer.isReady) return;
      if (this.#revision === 0) changed(this.#signer.sign(this.#stored));
      else this.#publish();
    };
    const endSigner = this.#signer.watch(send);
    const end = this.#register.watch((list) => {
      if (mayHaveLostStops(this.#stored, list, this.#clock.wallMs())) {
        // This has no effect after an ordinary resume, because etcd already has the previous list.
        this.#recoverer.forgetResults();
        void this.#recoverer.recover(this.#stored, 'this replica');
      }
      this.#stored = list;
      this.#hasStored = true;
      // A stored stop with cluster-wide permissions takes precedence over an unsaved one with narrower permissions.
      this.#unsaved = this.#unsaved.filter(
        (stop) => !isStored(stop, list) && !findProtected(list.stops, stop),
      );
      if (this.#unsaved.length === 0 && list.revision > this.#revision) this.#revision = 0;
      send();
    });
    return () => {
      this.#changed = undefined;
      this.#retry?.cancel();
      this.#recoverer.close();
      endSigner();
      end();
    };
  }

  /**
   * Recovers lost stops after a restore. `text` is the stop list that a sidecar reported, and `source` is that
   * sidecar's name.
   */
  acceptReport(text: string, source: string): ReportVerdict {
    const wallMs = this.#clock.wallMs();
    const list = this.#signer.isRecovering(wallMs) ? parseStopList(text) : undefined;
    if (list === undefined || list.revision === 0 || list.revision === this.#stored.revision)
      return { kind: 'ignored' };
    if (this.#signer.verify(list))
      return { kind: 'recovering', revision: this.#recoverer.recover(list, source) };
    const isComplete = activeAt(list.stops, wallMs).every((stop) => isStored(stop, this.#stored));
    return { kind: isComplete ? 'ignored' : 'unverified' };
  }

  /** See `StopRegister.history`. */
  history(): Promise<StopAction[]> {
    return this.#register.history();
  }

  /** Like `StopRegister.list`, with the unsaved stops. */
  async list(): Promise<StopList> {
    const { revision, stops } = await this.#register.list();
    return { revision, stops: this.#unsaved.reduce(applyAction, stops) };
  }

  /** Like `list`, without the revision. */
  async stops(): Promise<readonly StopAction[]> {
    return (await this.list()).stops;
  }

  /** True if the stop of this target is not in etcd yet. */
  isUnsaved(action: StopAction): boolean {
    return this.#unsaved.some((stop) => isSameStop(stop, action));
  }

  /** Like `StopRegister.act`. If etcd is full, the stop is still enforced. */
  async act(given: StopAction): Promise<ActionOutcome> {
    const action = { ...given, atMs: Math.floor(this.#clock.wallMs()) };
    checkProtection(this.#unsaved, action);
    try {
      const outcome = await this.#register.act(action);
      if (outcome === 'full' || !this.isUnsaved(action)) return outcome;
      // The action replaces the unsaved one. A stop stays in the unsaved list until the watch shows it.
      this.#unsaved = applyAction(this.#unsaved, action).filter((stop) => !isStored(stop, this.#stored));
      this.#publish();
      return 'done';
    } catch (error) {
      if (action.kind !== 'stop' || toProblem(error).code !== 'EXHAUSTED') throw error;
      return this.#keepUnsaved(action);
    }
  }

  #keepUnsaved(stop: StopAction): ActionOutcome {
    // Another stop may have been added during the failed write.
    checkProtection([...this.#stored.stops, ...this.#unsaved], stop);
    if (isStored(stop, this.#stored) && !this.isUnsaved(stop)) return 'done';
    const unsaved = applyAction(this.#unsaved, stop);
    if (unsaved.length > MAX_STOPS) return 'full';
    this.#unsaved = unsaved;
    this.#publish();
    this.#retry ??= this.#clock.after(RETRY_MS, () => void this.#save());
    return 'done';
  }

  #publish(): void {
    const after = Math.max(this.#revision, this.#stored.revision) + 1;
    this.#revision = Math.max(after, Math.floor(this.#clock.wallMs()));
    this.#changed?.({
      revision: this.#revision,
      stops: this.#unsaved.reduce(applyAction, this.#stored.stops),
    });
  }

  async #save(): Promise<void> {
    this.#unsaved = activeAt(this.#unsaved, this.#clock.wallMs());
    const [oldest] = this.#unsaved;
    // Ignore errors: the log already reports that etcd is full.
    if (oldest !== undefined) await this.#register.act(oldest).catch(() => undefined);
    const isDue = this.#unsaved.length > 0 && this.#changed !== undefined;
    this.#retry = isDue ? this.#clock.after(RETRY_MS, () => void this.#save()) : undefined;
  }
}

/**
 * Whether etcd may have been emptied or rolled back between two lists. The revision alone does not show that, because a
 * new action may be written before the watch resumes.
 */
function mayHaveLostStops(before: StopList, after: StopList, wallMs: number): boolean {
  return (
    after.revision < before.revision || activeAt(before.stops, wallMs).some((stop) => !isStored(stop, after))
  );
}

/** Whether the list contains this stop. Expiry times are stored in seconds, rounded up. */
function isStored(action: StopAction, { stops }: StopList): boolean {
  const storedMs = Math.ceil(action.untilMs / 1_000) * 1_000;
  return stops.some(
    (stop) =>
      isSameStop(stop, action) &&
      stop.untilMs === storedMs &&
      stop.rights === action.rights &&
      (stop.hubRevision ?? 0) >= (action.hubRevision ?? 0),
  );
}
