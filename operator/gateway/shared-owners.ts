// The owners of stored objects in etcd, below /flyball/v1/gateway/objects/. Each value is JSON with a `format`. GATEWAY
// is NAMESPACE/SERVICE_ACCOUNT, and names are replaced by digests, so that no key is a prefix of another.
//
//   of/GATEWAY/owner/KEY   the user who owns an object, and when the record is obsolete, if ever
//   of/GATEWAY/user/USER   the number of that user's objects
//   of/GATEWAY/count       the number of the gateway's objects
//   of/GATEWAY/secret      the gateway's secret
//   count                  the number of all objects

import { randomBytes } from 'node:crypto';
import { CLEAN_ID } from '../../core/call/call.ts';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import {
  MAX_OBJECTS,
  type ObjectCounts,
  OWNERS_FORMAT,
  objectKeysProblem,
  objectRoomProblem,
  SECRET_BYTES,
} from '../../core/gateway/owner-bounds.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { isAsRead, KEY_PREFIX, type Store, type StoreChange, type WriteCondition } from '../store/store.ts';
import { throwAsOutage } from './full-store.ts';

const PREFIX = `${KEY_PREFIX}v1/gateway/objects/`;

/** A write conflicts only if another replica has changed a count in the meantime. */
const MAX_ATTEMPTS = 16;
const PARALLEL_READS = 50;

/**
 * A gateway's claims cause a search for its obsolete records, at most this often. It reads the next of the SLICES, or all
 * of them if a bound has been reached.
 */
const SWEEP_EVERY_MS = 60_000;
/** The first two digits of a record's digest. */
const SLICES = Array.from({ length: 256 }, (_, at) => at.toString(16).padStart(2, '0'));
const MAX_SWEPT = 1_000;
/** It is below etcd's maximum number of operations. */
const DELETES_PER_WRITE = 100;

/** The sidecars that share records. `serviceAccount` is undefined outside Kubernetes. */
export type GatewayScope = { readonly namespace: string; readonly serviceAccount: string | undefined };

/** When the slices of a gateway were last searched, and which comes next. */
type Sweeps = { oneMs: number; allMs: number; next: number };

/** A key as it was read. `fields` is undefined if it is absent. */
type ReadKey = {
  readonly key: string;
  readonly unchanged: WriteCondition;
  readonly fields: Readonly<Record<string, unknown>> | undefined;
};

/** A write that applies only if all keys in `read` are unchanged. */
type Update = { readonly read: readonly ReadKey[]; readonly changes: readonly StoreChange[] };

/**
 * The owner records of all gateways. The methods behave like those of a sidecar's `OwnerStore`.
 *
 * @throws Problem (as a rejection) from any method.
 */
export class SharedOwners {
  readonly #store: Pick<Store, 'read' | 'write'>;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #bounds: ObjectCounts;
  /** By the prefix of each gateway. */
  readonly #sweeps = new BoundedMap<Sweeps>(MAX_SWEPT);
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(
    store: Pick<Store, 'read' | 'write'>,
    clock: Pick<Clock, 'wallMs'>,
    bounds: ObjectCounts = MAX_OBJECTS,
  ) {
    this.#store = store;
    this.#clock = clock;
    this.#bounds = bounds;
  }

  async claim(scope: GatewayScope, key: string, user: string, obsoleteMs?: number): Promise<void> {
    checkKeys([key]);
    if (!CLEAN_ID.test(user)) throw new Problem('INVALID', 'the owner must have 1 to 256 characters');
    await this.#update(async () => {
      const owner = await this.#readOwner(scope, key);
      return this.#isObsolete(owner.fields)
        ? this.#toDeletion(scope, String(owner.fields?.user), [owner])
        : undefined;
    });
    const plan = async (): Promise<Update | undefined> => {
      const [owner, counts] = await Promise.all([this.#readOwner(scope, key), this.#readCounts(scope, user)]);
      const put = toPut(owner.key, { user, obsoleteMs });
      if (owner.fields !== undefined) {
        const isRenewed = owner.fields.user === user && owner.fields.obsoleteMs !== obsoleteMs;
        return isRenewed ? { read: [owner], changes: [put] } : undefined;
      }
      const [own = 0, gateway = 0, all = 0] = counts.map(countOf);
      const problem = objectRoomProblem({ user: own, gateway, all }, this.#bounds);
      if (problem !== undefined) throw new Problem('EXHAUSTED', problem);
      const changes = [put, ...counts.map((count) => toCounted(count, 1))];
      return { read: [owner, ...counts], changes };
    };
    const wallMs = this.#clock.wallMs();
    // Replicas begin at different slices, so that restarts do not keep any slice from its turn.
    const sweeps = this.#sweeps.getOrInsert(prefixOf(scope), {
      oneMs: 0,
      allMs: 0,
      next: Math.floor(wallMs),
    });
    // A search is also due if the clock has been set back.
    const isDue = (lastMs: number): boolean => Math.abs(wallMs - lastMs) >= SWEEP_EVERY_MS;
    await this.#update(plan).catch(async (error: unknown) => {
      if (toProblem(error).code !== 'EXHAUSTED' || !isDue(sweeps.allMs)) throw error;
      sweeps.allMs = wallMs;
      for (const slice of SLICES) await this.#deleteObsolete(scope, slice);
      await this.#update(plan);
    });
    if (!isDue(sweeps.oneMs)) return;
    sweeps.oneMs = wallMs;
    // After a failure, the slice waits for its next turn.
    this.#deleteObsolete(scope, SLICES[sweeps.next++ % SLICES.length] ?? '').catch(() => undefined);
  }

  async ownersOf(scope: GatewayScope, keys: readonly string[]): Promise<(string | undefined)[]> {
    checkKeys(keys);
    const found: ReadKey[] = [];
    for (let at = 0; at < keys.length; at += PARALLEL_READS) {
      const part = keys.slice(at, at + PARALLEL_READS);
      found.push(...(await Promise.all(part.map((key) => this.#readOwner(scope, key)))));
    }
    return found.map(({ fields }) =>
      fields === undefined || this.#isObsolete(fields) ? undefined : String(fields.user),
    );
  }

  async release(scope: GatewayScope, key: string): Promise<void> {
    checkKeys([key]);
    await this.#update(async () => {
      const owner = await this.#readOwner(scope, key);
      return owner.fields && this.#toDeletion(scope, String(owner.fields.user), [owner]);
    });
  }

  /** A gateway that has no secret yet gets the `proposed` one, if that has the right length. */
  async secret(scope: GatewayScope, proposed?: Uint8Array): Promise<Uint8Array> {
    const { key, fields, unchanged } = await this.#read(`${prefixOf(scope)}secret`);
    if (fields !== undefined) return Buffer.from(String(fields.hex), 'hex');
    const secret = proposed?.length === SECRET_BYTES ? Buffer.from(proposed) : randomBytes(SECRET_BYTES);
    const put = toPut(key, { hex: secret.toString('hex') });
    await this.#store.write([unchanged], [put]).catch(throwAsOutage);
    return this.secret(scope, proposed);
  }

  #isObsolete(fields: ReadKey['fields']): boolean {
    return fields?.format === OWNERS_FORMAT && Number(fields.obsoleteMs) <= this.#clock.wallMs();
  }

  async #deleteObsolete(scope: GatewayScope, slice: string): Promise<void> {
    const obsolete = (await this.#store.read(`${prefixOf(scope)}owner/${slice}`)).entries.flatMap((entry) => {
      const fields = parseJsonMap(entry.value);
      return this.#isObsolete(fields) ? [{ user: String(fields.user), key: entry.key }] : [];
    });
    for (const [user, records] of Map.groupBy(obsolete, (record) => record.user))
      for (let at = 0; at < records.length; at += DELETES_PER_WRITE) {
        const keys = records.slice(at, at + DELETES_PER_WRITE).map(({ key }) => key);
        await this.#update(async () => {
          const current = await Promise.all(keys.map((key) => this.#read(key)));
          const owners = current.filter(({ fields }) => fields?.user === user && this.#isObsolete(fields));
          return this.#toDeletion(scope, user, owners);
        });
      }
  }

  async #toDeletion(scope: GatewayScope, user: string, owners: readonly ReadKey[]): Promise<Update> {
    const counts = await this.#readCounts(scope, user);
    const deletions = owners.map(({ key }): StoreChange => ({ kind: 'delete', key }));
    return {
      read: [...owners, ...counts],
      changes: [...deletions, ...counts.map((count) => toCounted(count, -owners.length))],
    };
  }

  /** Runs one update at a time, because all of them change the same count. */
  #update(plan: () => Promise<Update | undefined>): Promise<void> {
    const done = this.#lastUpdate.then(async () => {
      for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
        const update = await plan();
        if (update === undefined) return;
        const conditions = update.read.map(({ unchanged }) => unchanged);
        if ((await this.#store.write(conditions, update.changes).catch(throwAsOutage)).kind === 'written')
          return;
      }
      throw new Problem('UNAVAILABLE', 'too many objects are being recorded at once: try again');
    });
    this.#lastUpdate = done.catch(() => undefined);
    return done;
  }

  #readOwner(scope: GatewayScope, key: string): Promise<ReadKey> {
    return this.#read(`${prefixOf(scope)}owner/${toDigest(key)}`);
  }

  #readCounts(scope: GatewayScope, user: string): Promise<ReadKey[]> {
    const keys = [`${prefixOf(scope)}user/${toDigest(user)}`, `${prefixOf(scope)}count`, `${PREFIX}count`];
    return Promise.all(keys.map((key) => this.#read(key)));
  }

  async #read(key: string): Promise<ReadKey> {
    const [entry] = (await this.#store.read(key)).entries;
    const fields = entry && parseJsonMap(entry.value);
    // An unreadable record must not count as absent, because an object without an owner is shared.
    if (fields !== undefined && fields.format !== OWNERS_FORMAT)
      throw new Problem(
        'UNAVAILABLE',
        `the etcd key ${key} has an unknown format: upgrade the control plane`,
      );
    return { key, fields, unchanged: isAsRead(key, entry) };
  }
}

function prefixOf({ namespace, serviceAccount = '' }: GatewayScope): string {
  return `${PREFIX}of/${encodeURIComponent(namespace)}/${encodeURIComponent(serviceAccount)}/`;
}

function toDigest(name: string): string {
  return digestOf([name]).slice(0, 32);
}

function toPut(key: string, fields: object): StoreChange {
  return { kind: 'put', key, value: JSON.stringify({ format: OWNERS_FORMAT, ...fields }) };
}

function countOf({ fields }: ReadKey): number {
  return Number(fields?.count ?? 0);
}

function toCounted(read: ReadKey, added: number): StoreChange {
  const count = countOf(read) + added;
  return count > 0 ? toPut(read.key, { count }) : { kind: 'delete', key: read.key };
}

function checkKeys(keys: readonly string[]): void {
  const problem = objectKeysProblem(keys);
  if (problem !== undefined) throw new Problem('INVALID', problem);
}
