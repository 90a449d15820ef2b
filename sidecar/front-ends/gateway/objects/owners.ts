// A replica's view of who owns which stored object. It spares the store most lookups, and outlasts a store's outage.

import { randomUUID } from 'node:crypto';
import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import { DAY_MS } from '../../../../core/common/time-units.ts';
import { JOB_RECORD_MS, MAX_KEYS_PER_LOOKUP } from '../../../../core/gateway/owner-bounds.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { toProblem } from '../../../../lib/runtime/problem.ts';
import { sleep } from '../../../../lib/runtime/wait.ts';
import { detached } from '../../../transport/http1/fields.ts';
import { claimMissing } from './claim-missing.ts';
import type { OwnerClaim, OwnerStore } from './owner-store.ts';

const MAX_CACHED = 50_000;
/** An owner is looked up again after this long, because Gemini lets another user reuse the name of a deleted file. */
const FRESH_MS = 60_000;
/** How often a replica checks that the store still has its newest claim. A restore from a backup loses that one first. */
const AUDIT_MS = 10_000;
const RETRY_MS = 5_000;
/** A reservation that is not released, as after a crash, counts for this long. */
const RESERVED_MS = 600_000;
/** A new object has its owner within this time, which includes a margin for the provider's clock. */
const RECORDING_MS = 60_000;
/** In the cache, stands for an object that had no owner at its last lookup. */
const NOBODY = '';

/** Room in the store for the records of a new object. `release` never rejects, and may be called again. */
export type ReservedRoom = { release(): Promise<void> };

export type OwnersParts = {
  readonly clock: Clock;
  /** Ends the retries. */
  readonly signal: AbortSignal;
  /** Receives a line for the operator. */
  say(sentence: string): void;
};

export class Owners {
  readonly #store: OwnerStore;
  readonly #parts: OwnersParts;
  /** NOBODY, and an entry that is no longer fresh, are used only while the store is unavailable. */
  readonly #cache = new BoundedMap<{ readonly owner: string; readonly atMs: number }>(MAX_CACHED);
  /** The new objects whose claims the store has not accepted yet. Each needed a reservation, which bounds them. */
  readonly #unsaved = new Map<string, OwnerClaim>();
  /** The claims that this replica has saved, oldest first. */
  readonly #saved = new BoundedMap<OwnerClaim>(MAX_CACHED);

  constructor(store: OwnerStore, parts: OwnersParts) {
    this.#store = store;
    this.#parts = parts;
    void this.#audit();
  }

  /**
   * Returns the owner of each of these objects that has one.
   * @throws Problem (as a rejection) if the store is unavailable, and this replica has not looked up one of them before.
   */
  async find(ids: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const owners = new Map(ids.map((id) => [id, this.#freshOwnerOf(id) || this.#unsaved.get(id)?.user]));
    const unknown = [...owners].flatMap(([id, owner]) => (owner ? [] : [id]));
    for (let at = 0; at < unknown.length; at += MAX_KEYS_PER_LOOKUP) {
      const some = unknown.slice(at, at + MAX_KEYS_PER_LOOKUP);
      const found = await this.#store.ownersOf(some).catch((error: unknown) => {
        if (some.some((id) => !this.#cache.has(id))) throw error;
        return some.map((id) => this.#cache.get(id)?.owner);
      });
      for (const [index, id] of some.entries()) {
        owners.set(id, found[index]);
        this.#remember(detached(id), found[index]);
      }
    }
    return new Map([...owners].flatMap(([id, owner]) => (owner ? [[id, owner]] : [])));
  }

  /** Whether this replica has yet to record the owner of this new object. */
  isUnsaved(id: string): boolean {
    return this.#unsaved.has(id);
  }

  /** Whether another replica may have yet to record the owner of an object that was created at this time. */
  isRecent(createdMs: number): boolean {
    return this.#parts.clock.wallMs() - createdMs < RECORDING_MS;
  }

  /** When the record of a job that starts now is obsolete. */
  get jobObsoleteMs(): number {
    return Math.ceil(this.#parts.clock.wallMs()) + JOB_RECORD_MS;
  }

  /** Whether the record of a job that started at this time has ended, whatever the provider's clock says. */
  hasJobRecordEnded(createdMs: number): boolean {
    return this.#parts.clock.wallMs() - createdMs > JOB_RECORD_MS + DAY_MS;
  }

  /**
   * Reserves room for `count` records. A reservation is a record too, so it proves that the store accepts writes, and
   * parallel calls at any replica cannot count on the same room.
   * @throws Problem (as a rejection) if the store is unavailable or has no room.
   */
  async reserve(user: string, count: number): Promise<ReservedRoom> {
    const keys: string[] = [];
    const release = async (): Promise<void> => {
      await Promise.allSettled(keys.splice(0).map((key) => this.#store.release(key)));
    };
    const obsoleteMs = Math.ceil(this.#parts.clock.wallMs()) + RESERVED_MS;
    try {
      while (keys.length < count) {
        const key = `reserved/${randomUUID()}`;
        keys.push(key);
        await this.#store.claim(key, user, obsoleteMs);
      }
    } catch (error) {
      void release();
      throw error;
    }
    return { release };
  }

  /**
   * Makes the user the owner of a new object, under each of these keys in turn. Resolves once that is durable.
   * @throws Problem (as a rejection) otherwise. This replica then treats the user as the owner, and keeps retrying until
   * the key is released.
   */
  async claimCreated(keys: readonly string[], claim: OwnerClaim, reservation: ReservedRoom): Promise<void> {
    for (const key of keys) this.#unsaved.set(key, claim);
    try {
      for (const key of keys)
        await this.claim(key, claim).catch(async (error: unknown) => {
          if (toProblem(error).code !== 'EXHAUSTED') throw error;
          await reservation.release();
          await this.claim(key, claim);
        });
    } catch (error) {
      this.#parts.say(`warning: failed to record the owner of a stored object: ${toProblem(error).message}`);
      void this.#retry(keys);
      throw error;
    }
  }

  /**
   * Makes the user the owner of those objects that have none. Resolves once that is durable.
   * @throws Problem (as a rejection) otherwise.
   */
  async claimUnowned(ids: readonly string[], user: string): Promise<void> {
    const owners = await this.find(ids);
    const due = ids.filter((id) => !owners.has(id) || this.#unsaved.has(id));
    await Promise.all(due.map((id) => this.claim(id, { user, obsoleteMs: undefined })));
  }

  /**
   * Records the owner unless the object has another, or changes when the record is obsolete. Resolves once that is durable.
   * @throws Problem (as a rejection) otherwise. It is not retried, because that could replace a later claim.
   */
  async claim(id: string, claim: OwnerClaim): Promise<void> {
    await this.#store.claim(id, claim.user, claim.obsoleteMs);
    // The first claim wins, so the owner is read back. If that fails, the record is durable all the same.
    const [owner] = await this.#store.ownersOf([id]).catch(() => [claim.user]);
    this.#remember(id, owner);
    this.#unsaved.delete(id);
    if (owner === claim.user) this.#saved.setNewest(id, claim);
  }

  /** Forgets a deleted object. If the store fails, the record stays, which is harmless. */
  async release(id: string): Promise<void> {
    this.#cache.delete(id);
    this.#unsaved.delete(id);
    this.#saved.delete(id);
    await this.#store.release(id).catch(() => undefined);
  }

  #freshOwnerOf(id: string): string | undefined {
    const cached = this.#cache.get(id);
    return cached && this.#parts.clock.nowMs() - cached.atMs < FRESH_MS ? cached.owner : undefined;
  }

  #remember(id: string, owner = NOBODY): void {
    this.#cache.setNewest(id, { owner, atMs: this.#parts.clock.nowMs() });
  }

  async #audit(): Promise<void> {
    const { clock, signal } = this.#parts;
    while (!signal.aborted) {
      await sleep(clock, AUDIT_MS, { signal, ref: false });
      // A failure is retried in the next round.
      if (!signal.aborted) await this.#saveLost().catch(() => undefined);
    }
  }

  /** Saves the claims that the store has lost. The newest is saved last, so that an interrupted attempt is noticed. */
  async #saveLost(): Promise<void> {
    const wallMs = this.#parts.clock.wallMs();
    for (const [id, { obsoleteMs = Number.POSITIVE_INFINITY }] of this.#saved)
      if (obsoleteMs <= wallMs + AUDIT_MS) this.#saved.delete(id);
    const ids = [...this.#saved.keys()];
    if (ids.length === 0 || (await this.#store.ownersOf(ids.slice(-1)))[0] !== undefined) return;
    await claimMissing(this.#store, ids, this.#saved);
  }

  async #retry(keys: readonly string[]): Promise<void> {
    const { clock, signal } = this.#parts;
    for (const key of keys)
      while (this.#unsaved.has(key) && !signal.aborted) {
        await sleep(clock, RETRY_MS, { signal, ref: false });
        const claim = this.#unsaved.get(key);
        if (claim !== undefined && !signal.aborted) await this.claim(key, claim).catch(() => undefined);
      }
  }
}
