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
import { CLUSTER_PREFIX, INSTALLATION_KEY, readCluster } from './cluster-layout.ts';

/** Identifies an installation: the set of replicas that may share etcd keys. */
export type InstallationIdentity = {
  /**
   * The installation id, which appears in error messages. It is identical on all replicas, and stable across upgrades
   * and reinstalls.
   */
  readonly id: string;
  /**
   * Resolves to true if these running replicas may belong to this installation. This is needed because earlier versions
   * write no id.
   */
  mayInclude(replicas: readonly string[]): Promise<boolean>;
};

/**
 * The identity of all `flyball control` replicas. They share nothing but their etcd, so they count as one installation.
 */
export const STANDALONE: InstallationIdentity = { id: 'flyball control', mayInclude: async () => true };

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
  readonly #installation: InstallationIdentity;
  readonly #log: Log;
  readonly #timer: Timer;
  /** Callbacks that start the deferred watches after the first successful check. */
  readonly #waiting = new Set<() => void>();
  #state: 'unchecked' | 'open' | 'closed' = 'unchecked';
  /** Why this replica may not use the store. */
  #problem: string | undefined;
  #checking: Promise<void> | undefined;

  /** Checks ownership periodically until `close`, which also closes `store`. */
  constructor(store: Store, installation: InstallationIdentity, log: Log, clock: Clock) {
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
    if (entry.value === this.#installation.id) return this.#open();
    this.#reject(entry.value);
    await this.close();
  }

  async #claim(): Promise<void> {
    if (this.#state === 'unchecked') {
      const replicas = [...readCluster(await this.#store.read(CLUSTER_PREFIX)).members.keys()];
      // Do not give up permanently, because a killed replica of this installation stays listed for several seconds.
      if (replicas.length > 0 && !(await this.#installation.mayInclude(replicas)))
        return this.#reject(`replica ${replicas[0]}`);
    }
    const key = INSTALLATION_KEY;
    const written = await this.#store
      .write([{ kind: 'absent', key }], [{ kind: 'put', key, value: this.#installation.id }])
      .catch((error: unknown) => {
        // A full etcd rejects writes, but its policies and stops must still be read. A later check writes the id.
        if (toProblem(error).code !== 'EXHAUSTED') throw error;
      });
    return written?.kind === 'conflict' ? this.#verify() : this.#open();
  }

  #open(): void {
    if (this.#state !== 'unchecked') return;
    this.#state = 'open';
    this.#problem = undefined;
    for (const start of this.#waiting) start();
    this.#waiting.clear();
  }

  #reject(owner: string): void {
    const problem = `etcd belongs to another installation (${owner}): ${FIX}`;
    if (problem !== this.#problem) this.#log.error('this replica may not use this etcd', { problem });
    this.#problem = problem;
  }
}
