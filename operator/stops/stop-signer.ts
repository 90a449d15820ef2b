// Signs the lists of stops that sidecars get. A sidecar is not trusted, so only a signed list can be recovered from it.

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { formatStopList, type StopList } from '../../core/stops/stop-list.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Reading, Store } from '../store/store.ts';
import { isRecovering, RECOVERY_PREFIX, SIGNING_KEY } from './stop-layout.ts';

const RETRY_MS = 5_000;

export class StopSigner {
  readonly #clock: Clock;
  readonly #store: Store;
  /**
   * Every signing key that etcd has contained since this replica started. Old keys are kept because an emptied etcd
   * gets a new key, while a backup has the old one.
   */
  readonly #keys = new Set<string>();
  #reading: Reading | undefined;
  #retry: Timer | undefined;

  constructor(store: Store, clock: Clock) {
    this.#clock = clock;
    this.#store = store;
  }

  /** False until the watch has its first result. */
  get isReady(): boolean {
    return this.#reading !== undefined;
  }

  /** Calls `changed` once the key is known, and when it changes. Creates a missing key. Returns a function that stops it. */
  watch(changed: () => void): () => void {
    const end = this.#store.watch(RECOVERY_PREFIX, (reading) => {
      this.#reading = reading;
      this.#retry?.cancel();
      const key = reading.entries.find((entry) => entry.key === SIGNING_KEY)?.value;
      if (key === undefined) this.#createKey();
      else this.#keys.add(key);
      changed();
    });
    return () => {
      this.#retry?.cancel();
      end();
    };
  }

  /** Whether the last restore is recent enough for stop lists from sidecars to be accepted. */
  isRecovering(wallMs: number): boolean {
    return this.#reading !== undefined && isRecovering(this.#reading, wallMs);
  }

  /** The list with one signature for each key. */
  sign({ revision, stops }: StopList): StopList {
    const text = formatStopList({ revision, stops });
    const signatures = [...this.#keys].map((key) => createHmac('sha256', key).update(text).digest('hex'));
    return { revision, stops, signatures };
  }

  /** Whether a replica has signed exactly this list. */
  verify(list: StopList): boolean {
    const expected = (this.sign(list).signatures ?? []).map((signature) => Buffer.from(signature));
    return (list.signatures ?? [])
      .map((signature) => Buffer.from(signature))
      .some((given) => expected.some((one) => one.length === given.length && timingSafeEqual(one, given)));
  }

  /** Creates the signing key, retrying until the watch shows one. Write failures are already logged by the store. */
  #createKey(): void {
    const [key, value] = [SIGNING_KEY, randomBytes(32).toString('hex')];
    this.#store.write([{ kind: 'absent', key }], [{ kind: 'put', key, value }]).catch(() => undefined);
    this.#retry = this.#clock.after(RETRY_MS, () => this.#createKey()).unref();
  }
}
