// The keys of the sidecar register, under /flyball/v1/agents/. One read returns all of them:
//
//   REPLICA/1234           one connected or missing sidecar of the replica; only that replica writes it
//   forgotten/INSTANCE/    a user or a replica has declared this sidecar dead; it is unregistered until it reconnects
//
// A `forgotten` key looks like the entry of a replica that has left, and is deleted in the same way.
//
// An entry is a list of one sidecar, because version 0.7 reads it as a list. One that version 0.4 stored may list
// several, and its replica splits it.

import { parseJsonText } from '../../core/common/json-text.ts';
import type { AppliedLabels } from '../../lib/wire/pod-labels.ts';
import type { PodTraffic } from '../../lib/wire/pod-traffic.ts';
import { KEY_PREFIX, type Store, type StoreEntry } from '../store/store.ts';
import type { SidecarIdentity } from './sidecar-hello.ts';

/** The prefix of the registers of all replicas. */
export const REGISTERS_PREFIX = `${KEY_PREFIX}v1/agents/`;

/** The prefix of the keys that declare sidecars dead; see `toForgotten`. */
export const FORGOTTEN_PREFIX = `${REGISTERS_PREFIX}forgotten/`;

/** How long a departed replica's register is kept. Other members adopt its sidecars much earlier. */
export const REMEMBERED_MS = 10 * 60_000;

/** A sidecar counts as dead this long after it was last seen. */
export const MISSED_MS = 24 * 60 * 60_000;

/** A registered sidecar. `revision` is the policy revision that it currently enforces. */
export type RegisteredSidecar = SidecarIdentity & {
  /** Why the sidecar rejected the newest policies; empty if it applied them. */
  readonly problem: string;
  /** The pod traffic that the sidecar reported. Absent if the sidecar is not in a pod, or has not reported yet. */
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
  return `${REGISTERS_PREFIX}${replica}/`;
}

/** The key that declares a sidecar instance dead. */
export function forgottenKey(instance: string): string {
  return `${FORGOTTEN_PREFIX}${instance}/`;
}

/** The sidecar instances that were declared dead. */
export function toForgotten({
  entries,
}: {
  readonly entries: readonly Pick<StoreEntry, 'key'>[];
}): readonly string[] {
  return entries
    .filter(({ key }) => key.startsWith(FORGOTTEN_PREFIX) && key.endsWith('/'))
    .map(({ key }) => key.slice(FORGOTTEN_PREFIX.length, -1));
}

/** A parsed key below REGISTERS_PREFIX. */
export type RegisterEntry = {
  readonly key: string;
  readonly replica: string;
  /** Empty for a key that lists no sidecars, or that no replica wrote. */
  readonly sidecars: readonly StoredSidecar[];
};

export function readEntry({ key, value }: StoreEntry): RegisterEntry {
  const list = value === '' ? [] : parseJsonText(value);
  return {
    key,
    replica: key.slice(REGISTERS_PREFIX.length, key.lastIndexOf('/')),
    sidecars: Array.isArray(list) ? list.filter((each) => typeof each?.instance === 'string') : [],
  };
}

/** Sidecars grouped by the replica that registered them. A replica may appear several times. */
export type Registers = readonly (readonly [replica: string, sidecars: readonly StoredSidecar[]])[];

/** Returns the sidecars of these entries, except forgotten ones. */
export function toRegisters(entries: readonly RegisterEntry[]): Registers {
  const forgotten = new Set(toForgotten({ entries }));
  return entries.map(({ replica, sidecars }) => [
    replica,
    sidecars.filter(({ instance }) => !forgotten.has(instance)),
  ]);
}

/**
 * Reads the sidecars of all replicas, except forgotten ones.
 *
 * @throws If the store operation fails.
 */
export async function readRegisters(store: Pick<Store, 'read'>): Promise<Registers> {
  return toRegisters((await store.read(REGISTERS_PREFIX)).entries.map(readEntry));
}
