// The owners of a gateway that has moved to a control plane. It copies the records of its state folder there, so that all
// replicas know them, and consults them itself until then.
//
// The file is never changed, so it still protects its objects if the gateway returns to it. Instead, a record at the
// control plane notes which content has been copied. Without that note, each start would restore the records of deleted
// objects.

import type { Clock } from '../../../../lib/runtime/clock.ts';
import type { Log } from '../../../../lib/runtime/log.ts';
import { toProblem } from '../../../../lib/runtime/problem.ts';
import { sleep } from '../../../../lib/runtime/wait.ts';
import { claimMissing } from './claim-missing.ts';
import type { OwnerClaim, OwnerStore } from './owner-store.ts';
import { type OwnersFile, readOwnersFile } from './sqlite-owner-store.ts';

const RETRY_MS = 5_000;

/** The owner of the record that notes a finished copy. */
const COPIER = 'flyball/copied';

/** The store at a control plane. It adopts the `proposed` secret if it has none yet. */
type SharedOwnerStore = OwnerStore & { secret(proposed?: Uint8Array): Promise<Uint8Array> };

/** While the file cannot be read, every method rejects, because any object may have an owner in it. */
export class MovedOwners implements OwnerStore {
  readonly #folder: string;
  readonly #shared: SharedOwnerStore;
  readonly #clock: Clock;
  /** Its claims are cleared once the control plane has them all. */
  #file: OwnersFile | undefined;

  constructor(folder: string, shared: SharedOwnerStore, clock: Clock) {
    this.#folder = folder;
    this.#shared = shared;
    this.#clock = clock;
  }

  async claim(key: string, user: string, obsoleteMs?: number): Promise<void> {
    const { claims } = this.#read();
    // The first claim wins, so the earlier owner's must arrive first.
    if (claims.has(key)) await claimMissing(this.#shared, [key], claims);
    await this.#shared.claim(key, user, obsoleteMs);
  }

  async ownersOf(keys: readonly string[]): Promise<readonly (string | undefined)[]> {
    const { claims } = this.#read();
    // These are read first, because the copy may finish during the lookup.
    const earlier = keys.map((key) => this.#ownerOf(claims.get(key)));
    return (await this.#shared.ownersOf(keys)).map((owner, at) => owner ?? earlier[at]);
  }

  async release(key: string): Promise<void> {
    this.#read().claims.delete(key);
    await this.#shared.release(key);
  }

  async secret(): Promise<Uint8Array> {
    return this.#shared.secret(this.#read().secret);
  }

  /** Copies the records, and retries until that succeeds or `signal` aborts. Never rejects. */
  async copy(log: Log, signal: AbortSignal): Promise<void> {
    let logged: string | undefined;
    while (!signal.aborted) {
      try {
        const count = await this.#copyOnce(log);
        if (count !== undefined)
          log.warn('copied the owners of stored objects to the control plane: other replicas may start now', {
            count,
          });
        return;
      } catch (error) {
        const { message } = toProblem(error);
        if (message !== logged && !signal.aborted)
          log.warn('failed to copy the owners of stored objects to the control plane: retrying', { error });
        logged = message;
      }
      await sleep(this.#clock, RETRY_MS, { signal, ref: false });
    }
  }

  /** Resolves to the number of records, or to undefined if there was nothing new to copy. */
  async #copyOnce(log: Log): Promise<number | undefined> {
    const { claims, digest, secret } = this.#read();
    if (secret === undefined && claims.size === 0) return undefined;
    const note = `copied/${digest}`;
    const [copier] = await this.#shared.ownersOf([note]);
    if (copier === undefined) {
      // The first replica that asks for the secret decides it, so this one asks before it reports success.
      const shared = await this.#shared.secret(secret);
      if (secret !== undefined && Buffer.compare(secret, shared) !== 0)
        log.warn(
          'another replica has started first, so the ids of responses and MCP sessions from before the move no longer work: callers must start new ones',
        );
      for (const [key, claim] of claims) if (this.#ownerOf(claim) === undefined) claims.delete(key);
      await this.#copyByUser(claims);
      await this.#shared.claim(note, COPIER);
    }
    const count = claims.size;
    claims.clear();
    return copier === undefined ? count : undefined;
  }

  /** A user who has no room left must not keep the objects of the others unprotected. */
  async #copyByUser(claims: ReadonlyMap<string, OwnerClaim>): Promise<void> {
    let noRoom: unknown;
    for (const keys of Map.groupBy(claims.keys(), (key) => claims.get(key)?.user).values())
      await claimMissing(this.#shared, keys, claims).catch((error: unknown) => {
        if (toProblem(error).code !== 'EXHAUSTED') throw error;
        noRoom = error;
      });
    if (noRoom !== undefined) throw noRoom;
  }

  #ownerOf(claim: OwnerClaim | undefined): string | undefined {
    return (claim?.obsoleteMs ?? Number.POSITIVE_INFINITY) > this.#clock.wallMs() ? claim?.user : undefined;
  }

  #read(): OwnersFile {
    this.#file ??= readOwnersFile(this.#folder);
    return this.#file;
  }
}
