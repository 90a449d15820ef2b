// The keys of the sidecar register, under /flyball/v1/agents/. One read returns all of them:
//
//   REPLICA/07             a few dozen of the replica's connected or missing sidecars; only that replica writes it
//   forgotten/INSTANCE/    a user or a replica has declared this sidecar dead; it is unregistered until it reconnects
//
// A `forgotten` key looks like the entry of a replica that has left, and is deleted in the same way.

import { parseJsonText } from '../../core/common/json-text.ts';
import { LEASE_MEMORY_MS } from '../../core/lease/protocol/safety.ts';
import type { AppliedLabels } from '../../lib/wire/pod-labels.ts';
import type { PodTraffic } from '../../lib/wire/pod-traffic.ts';
import { KEY_PREFIX, type Reading, type Store, type StoreChange, type StoreEntry } from '../store/store.ts';
import { toWriteParts } from '../store/write-parts.ts';
import type { SidecarIdentity } from './sidecar-hello.ts';

const ROOT = `${KEY_PREFIX}v1/agents/`;

/** The prefix of the keys that declare sidecars dead; see `toForgotten`. */
export const FORGOTTEN_PREFIX = `${ROOT}forgotten/`;

/**
 * How long a departed replica's register is kept. Other members adopt its sidecars much earlier. Versions without
 * shares do not adopt sidecars, but by this time those sidecars' leases have expired.
 */
export const REMEMBERED_MS = LEASE_MEMORY_MS;

/** A sidecar counts as dead this long after it was last seen. */
export const MISSED_MS = 24 * 60 * 60_000;

/** A registered sidecar. `revision` is the policy revision that it currently enforces. */
export type RegisteredSidecar = SidecarIdentity & {
  /** Why the sidecar rejected the newest policies; empty if it applied them. */
  readonly problem: string;
  /** The pod traffic that the sidecar reported. Absent if the sidecar is not in a pod, or is from an older version. */
  readonly traffic?: PodTraffic;
  /** The labels that the sidecar has acknowledged. Absent until it has applied labels that it was sent. */
  readonly appliedLabels?: AppliedLabels;
};

/** A sidecar as its replica has stored it. */
export type StoredSidecar = RegisteredSidecar & {
  /** When the sidecar disconnected unexpectedly, in Unix milliseconds; absent while it is connected. */
  readonly lastSeenAtMs?: number;
};

/** Returns the key prefix under which a replica registers its sidecars. */
export function registerPrefix(replica: string): string {
  return `${ROOT}${replica}/`;
}

/** The key that declares a sidecar instance dead. */
export function forgottenKey(instance: string): string {
  return `${FORGOTTEN_PREFIX}${instance}/`;
}

/** The sidecar instances that were declared dead. */
export function toForgotten({ entries }: Reading): readonly string[] {
  return entries.flatMap(({ key }) =>
    key.startsWith(FORGOTTEN_PREFIX) && key.endsWith('/') ? [key.slice(FORGOTTEN_PREFIX.length, -1)] : [],
  );
}

/** Sidecars grouped by the replica that registered them. A replica may appear several times. */
export type Registers = readonly (readonly [replica: string, sidecars: readonly StoredSidecar[]])[];

/**
 * Reads the sidecars of all replicas, except forgotten ones.
 *
 * @throws If the store operation fails.
 */
export async function readRegisters(store: Pick<Store, 'read'>): Promise<Registers> {
  const reading = await store.read(ROOT);
  const forgotten = new Set(toForgotten(reading));
  return reading.entries.map((entry) => [
    replicaOf(entry),
    readPart(entry).filter(({ instance }) => !forgotten.has(instance)),
  ]);
}

/** Watches the registers of all replicas; `toSidecars` parses the result. Returns a function that stops the watch. */
export function watchRegister(store: Pick<Store, 'watch'>, changed: (register: Reading) => void): () => void {
  return store.watch(ROOT, changed);
}

/** Parses what `watchRegister` delivered. */
export function toSidecars(reading: Reading): readonly RegisteredSidecar[] {
  const forgotten = new Set(toForgotten(reading));
  return reading.entries.flatMap(readPart).filter(({ instance }) => !forgotten.has(instance));
}

/** Parses one entry; empty for an entry that no replica wrote. */
export function readPart({ value }: StoreEntry): readonly StoredSidecar[] {
  const sidecars = parseJsonText(value);
  return Array.isArray(sidecars) ? sidecars.filter((each) => typeof each?.instance === 'string') : [];
}

/**
 * Deletes the registers of replicas that left long ago. Returns the departed replicas, each with the time when its
 * departure was first noticed. Pass the result as `gone` in the next call.
 *
 * @throws If the store operation fails.
 */
export async function sweepRegisters(
  store: Pick<Store, 'read' | 'write'>,
  isMember: (replica: string) => boolean,
  gone: ReadonlyMap<string, number>,
  nowMs: number,
): Promise<ReadonlyMap<string, number>> {
  const { entries } = await store.read(ROOT);
  const absent = new Map<string, number>();
  const old: StoreChange[] = [];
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

function replicaOf({ key }: StoreEntry): string {
  return key.slice(ROOT.length, key.lastIndexOf('/'));
}
