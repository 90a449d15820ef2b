// Keeps two installations from using the same keys, where each would replace the policies of the other. The first one
// writes its id into the store. Invariants:
// - A replica reads, writes and watches nothing else until the store has the id of its own installation.
// - A replica that has seen another id never uses the store again. A restore deletes the id while the owner is stopped,
//   and a refused replica must not take the restored data.

import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type {
  Reading,
  Store,
  StoreChange,
  StoreHealth,
  StoreLease,
  StoreUpdate,
  WriteCondition,
  Written,
} from '../store/store.ts';
import { INSTALLATION_KEY } from './cluster-layout.ts';

/** The id of all `flyball control` replicas. They share nothing but their etcd, so they count as one installation. */
export const STANDALONE = 'flyball control';

/** The check interval. If etcd is emptied, the id is rewritten within this time. */
const CHECK_MS = 2_000;

const FIX =
  'use a separate --etcd-prefix for this installation (in the chart: etcd.prefix), or see docs/kubernetes/production.md#share-an-etcd';

/**
 * A store that only one installation can use.
 *
 * @throws Problem (UNAVAILABLE) from every call while another installation owns the store.
 */
export class InstallationStore implements Store {
  readonly #store: Store;
  readonly #installation: string;
  readonly #log: Log;
  readonly #timer: Timer;
  /** Callbacks that start the deferred watches after the first successful check. */
  readonly #waiting = new Set<() => void>();
  #state: 'unchecked' | 'open' | 'closed' = 'unchecked';
  /** Why this replica may not use the store. */
  #problem: string | undefined;
  #checking: Promise<void> | undefined;

  /**
   * Checks ownership periodically until `close`, which also closes `store`. The id `installation` appears in error
   * messages. It must be identical on all replicas, and stable across upgrades and reinstalls.
   */
  constructor(store: Store, installation: string, log: Log, clock: Clock) {
    this.#store = store;
    this.#installation = installation;
    this.#log = log;
    const check = (): void =>
      void this.#check().catch((error: unknown) =>
        log.debug('failed to determine which installation owns etcd', { error }),
      );
    this.#timer = clock.every(CHECK_MS, check);
    check();
  }

  get health(): StoreHealth {
    return this.#problem === undefined ? this.#store.health : { kind: 'foreign', problem: this.#problem };
  }

  read(prefix: string): Promise<Reading> {
    return this.#whenOpen(() => this.#store.read(prefix));
  }

  write(conditions: readonly WriteCondition[], changes: readonly StoreChange[]): Promise<Written> {
    return this.#whenOpen(() => this.#store.write(conditions, changes));
  }

  lease(ttlMs: number, lost: () => void): Promise<StoreLease> {
    return this.#whenOpen(() => this.#store.lease(ttlMs, lost));
  }

  watch(prefix: string, changed: (reading: Reading) => void): () => void {
    return this.#watchWhenOpen(() => this.#store.watch(prefix, changed));
  }

  watchUpdates(prefix: string, updated: (update: StoreUpdate) => void): () => void {
    return this.#watchWhenOpen(() => this.#store.watchUpdates(prefix, updated));
  }

  close(): Promise<void> {
    this.#state = 'closed';
    this.#timer.cancel();
    return this.#store.close();
  }

  async #whenOpen<Result>(call: () => Promise<Result>): Promise<Result> {
    if (this.#state === 'unchecked') await this.#check();
    if (this.#state === 'open') return call();
    throw new Problem('UNAVAILABLE', this.#problem ?? 'the store is closed');
  }

  #watchWhenOpen(watch: () => () => void): () => void {
    if (this.#state === 'open') return watch();
    let stop = (): void => void this.#waiting.delete(start);
    const start = (): void => {
      stop = watch();
    };
    this.#waiting.add(start);
    return () => stop();
  }

  /** Checks who owns the store. Concurrent callers share one check. */
  #check(): Promise<void> {
    this.#checking ??= this.#verify().finally(() => {
      this.#checking = undefined;
    });
    return this.#checking;
  }

  async #verify(): Promise<void> {
    const [entry] = (await this.#store.read(INSTALLATION_KEY)).entries;
    if (entry === undefined) return this.#claim();
    if (entry.value === this.#installation) return this.#open();
    this.#problem = `etcd belongs to another installation (${entry.value}): ${FIX}`;
    this.#log.error('this replica may not use this etcd', { problem: this.#problem });
    await this.close();
  }

  async #claim(): Promise<void> {
    const key = INSTALLATION_KEY;
    const written = await this.#store
      .write([{ kind: 'absent', key }], [{ kind: 'put', key, value: this.#installation }])
      .catch((error: unknown) => {
        // A full etcd rejects writes, but its policies and stops must still be read. A later check writes the id.
        if (toProblem(error).code !== 'EXHAUSTED') throw error;
      });
    return written?.kind === 'conflict' ? this.#verify() : this.#open();
  }

  #open(): void {
    if (this.#state !== 'unchecked') return;
    this.#state = 'open';
    for (const start of this.#waiting) start();
    this.#waiting.clear();
  }
}
