// What replicas know of sidecars, in the store below /flyball/v1/agents/, so that one reading shows all of it:
//
//   REPLICA/07             some dozens of the sidecars that are connected to this replica, or missing; written by it alone
//   forgotten/INSTANCE/    a person or a replica has said that this sidecar is dead. Until it connects again it counts as not registered.
//
// The second kind looks like the entry of a replica that is gone, and so it is deleted like one.

import { LENT_MEMORY_MS } from '../../core/lease/protocol/clocks.ts';
import type { PodTraffic } from '../../wire/pod-traffic.ts';
import { type Change, type Entry, KEY_PREFIX, type Reading, type Store } from '../store/store.ts';
import { toWriteParts } from '../store/write-parts.ts';
import type { SidecarIdentity } from './sidecar-hello.ts';

const ROOT = `${KEY_PREFIX}v1/agents/`;

/** Everything that was said of dead sidecars, for `toForgotten`. */
export const FORGOTTEN_PREFIX = `${ROOT}forgotten/`;

/**
 * The register of a replica that is gone stays so long. Members adopt its sidecars much earlier; those of the version before shares do not,
 * and by then their leases are over.
 */
export const REMEMBERED_MS = LENT_MEMORY_MS;

/** A sidecar counts as dead so long after it was last seen. */
export const MISSED_MS = 24 * 60 * 60_000;

/** One sidecar. `revision` is that of the policies in force there now. */
export type RegisteredSidecar = SidecarIdentity & {
  /** Why it could not take the newest; empty when it could. */
  readonly problem: string;
  /** Left out where it is in no pod, or of an earlier version. */
  readonly traffic?: PodTraffic;
};

/** As its replica has written it. */
export type StoredSidecar = RegisteredSidecar & {
  /** When it went without a word, in milliseconds since 1970; left out while it is connected. */
  readonly lastSeenAtMs?: number;
};

/** Where a replica writes its sidecars. */
export function registerPrefix(replica: string): string {
  return `${ROOT}${replica}/`;
}

/** Where it stands that a sidecar is dead. */
export function forgottenKey(instance: string): string {
  return `${FORGOTTEN_PREFIX}${instance}/`;
}

/** Instances of sidecars that somebody has said are dead. */
export function toForgotten({ entries }: Reading): readonly string[] {
  return entries.flatMap(({ key }) =>
    key.startsWith(FORGOTTEN_PREFIX) && key.endsWith('/') ? [key.slice(FORGOTTEN_PREFIX.length, -1)] : [],
  );
}

/** Sidecars by the replica that has written them; a replica has several rows. */
export type Registers = readonly (readonly [replica: string, sidecars: readonly StoredSidecar[]])[];

/** All sidecars that any replica knows of, but those that are forgotten. Rejects with the Problems of the store. */
export async function readRegisters(store: Pick<Store, 'read'>): Promise<Registers> {
  const reading = await store.read(ROOT);
  const forgotten = new Set(toForgotten(reading));
  return reading.entries.map((entry) => [
    replicaOf(entry),
    readPart(entry).filter(({ instance }) => !forgotten.has(instance)),
  ]);
}

/** Tells the register of all replicas whenever it has changed, for `toSidecars`. Returns how to stop. */
export function followRegister(
  store: Pick<Store, 'follow'>,
  changed: (register: Reading) => void,
): () => void {
  return store.follow(ROOT, changed);
}

/** Reads what `followRegister` told. */
export function toSidecars(reading: Reading): readonly RegisteredSidecar[] {
  const forgotten = new Set(toForgotten(reading));
  return reading.entries.flatMap(readPart).filter(({ instance }) => !forgotten.has(instance));
}

/** Nothing for an entry that somebody else wrote. */
export function readPart({ value }: Entry): readonly StoredSidecar[] {
  try {
    const sidecars: unknown = JSON.parse(value);
    return Array.isArray(sidecars) ? sidecars.filter((each) => typeof each?.instance === 'string') : [];
  } catch {
    return [];
  }
}

/**
 * Deletes what replicas have registered that are gone for long. Returns those that are gone, with since when; to be given again the
 * next time. Rejects with the Problems of the store.
 */
export async function sweepRegisters(
  store: Pick<Store, 'read' | 'write'>,
  isMember: (replica: string) => boolean,
  gone: ReadonlyMap<string, number>,
  nowMs: number,
): Promise<ReadonlyMap<string, number>> {
  const { entries } = await store.read(ROOT);
  const absent = new Map<string, number>();
  const old: Change[] = [];
  for (const entry of entries) {
    const replica = replicaOf(entry);
    if (isMember(replica)) continue;
    const sinceMs = gone.get(replica) ?? nowMs;
    absent.set(replica, sinceMs);
    if (nowMs - sinceMs > REMEMBERED_MS) old.push({ kind: 'delete', key: entry.key });
  }
  for (const part of toWriteParts(old)) await store.write([], part);
  return absent;
}

function replicaOf({ key }: Entry): string {
  return key.slice(ROOT.length, key.lastIndexOf('/'));
}
