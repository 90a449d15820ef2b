// A gateway's copy of the key records that it enforces. Checking a call reads only this copy, so it needs no store.

import { KeyIndex } from '../../core/gateway/key-index.ts';
import { type CapRecord, type KeyRecord, toEnforced } from '../../core/gateway/key-record.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';

/** The source of a gateway's key records: its control plane, or its state folder. */
export interface KeySource {
  /** False while the copy may lack revocations and caps, because it has been neither restored nor received. */
  readonly areKnown: boolean;
  /** Writes records to the store that the replicas share. Rejects with a Problem. */
  store(records: readonly KeyRecord[]): Promise<void>;
  /** Whether the owner of the caps' budget knows this cap, or cannot be told of it. */
  isKnownToOwner(cap: CapRecord): boolean;
}

const NOT_CONNECTED: KeySource = {
  areKnown: false,
  store: () => Promise.reject(new Problem('UNAVAILABLE', 'the gateway has not started yet')),
  isKnownToOwner: () => false,
};

export class GatewayKeys {
  /** Change it only through `merge`. */
  readonly index: KeyIndex;
  /** Activates `index.capPolicies`. Set when the sidecar starts. */
  applyCaps: () => Promise<void> = () => Promise.resolve();
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #listeners: (() => void)[] = [];
  #source = NOT_CONNECTED;
  /** Set while the active policies lack a change of the caps. */
  #applying: Promise<void> | undefined;

  constructor(namespace: string, clock: Pick<Clock, 'wallMs'>) {
    this.index = new KeyIndex(namespace);
    this.#clock = clock;
  }

  /** See `KeySource.areKnown`. False until `connect`. */
  get areKnown(): boolean {
    return this.#source.areKnown;
  }

  /** Call it when the sidecar starts. */
  connect(source: KeySource): void {
    this.#source = source;
  }

  /** See `KeySource.store`. It does not change the copy. */
  store(records: readonly KeyRecord[]): Promise<void> {
    return this.#source.store(records);
  }

  /** Calls `listener` after each change of the records. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Adds records to the copy. They take effect at once, except for caps: see `enforceCap`. */
  merge(records: readonly KeyRecord[]): void {
    const changed = this.index.merge(toEnforced(records));
    if (changed.length === 0) return;
    this.index.prune(this.#clock.wallMs());
    if (changed.some(({ kind }) => kind === 'cap')) this.#applying ??= this.#applyNewestCaps();
    for (const listener of this.#listeners) listener();
  }

  /**
   * Makes sure that the user's newest cap is stored, and is active both here and at the budget's owner. `inToken` is
   * the cap that the user's token sets. Returns undefined if there is nothing to wait for.
   * @throws Problem (as a rejection) if the cap cannot be stored.
   */
  enforceCap(user: string, inToken?: CapRecord): Promise<void> | undefined {
    const isNew = inToken !== undefined && !this.index.covers(inToken);
    const cap = isNew ? inToken : this.index.capOf(user);
    if (cap === undefined) return inToken && this.#applying;
    if (!isNew && this.#source.isKnownToOwner(cap)) return this.#applying;
    return this.store([cap]).then(() => {
      this.merge([cap]);
      return this.#applying;
    });
  }

  async #applyNewestCaps(): Promise<void> {
    let applied: KeyIndex['capPolicies'];
    do {
      applied = this.index.capPolicies;
      await this.applyCaps();
    } while (applied !== this.index.capPolicies);
    this.#applying = undefined;
  }
}
