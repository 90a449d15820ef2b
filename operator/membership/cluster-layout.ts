// The membership keys in etcd, under /flyball/v1/cluster/. One read returns all of them at one revision:
//
//   members/NAME   a running replica, tied to its lease.
//   shards/07      the shard's owner, tied to its lease. Written once for each ownership: its revision is the epoch.
//   publisher      the replica that publishes policies, stored like a shard's owner.
//   offset         added to every revision and epoch sent to sidecars. A restore sets it, as etcd's revisions drop.
//   installation   the id of the installation that owns all keys. Backups omit it, and a restore deletes it.

import { textOf } from '../../core/common/plain-value.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type Reading, type StoreEntry } from '../store/store.ts';

const ROOT = `${KEY_PREFIX}v1/cluster/`;
const MEMBERS = `${ROOT}members/`;
const SHARD_KEYS = `${ROOT}shards/`;

export const CLUSTER_PREFIX = ROOT;
export const OFFSET_KEY = `${ROOT}offset`;
export const INSTALLATION_KEY = `${ROOT}installation`;

/** An exclusive role that one replica holds at a time: owning a shard, or publishing policies. */
export type ReplicaClaim = number | 'publisher';

/** All claims: one per shard, plus the publisher claim. */
export const CLAIMS: readonly ReplicaClaim[] = [
  ...Array.from({ length: SHARDS }, (_, shard) => shard),
  'publisher',
];

/** The entry that a replica writes about itself. */
export type ReplicaMember = {
  /** The HOST:PORT that sidecars connect to. */
  readonly address: string;
  /** The port of the replica's health and status endpoints. */
  readonly healthPort: number;
  /** Digest of the policies in its source; empty if the source is invalid. */
  readonly policies: string;
  /** The etcd lease of this run of the replica. */
  readonly lease: string;
  /** The etcd revision of the entry. */
  readonly revision: number;
};

/** The replica that holds a claim. */
export type ClaimHolder = {
  readonly replica: string;
  /** The etcd lease of the claim. It identifies one run of the replica. */
  readonly lease: string;
  /** Revision of the claim. */
  readonly epoch: number;
};

/** All replicas and what they own, at one revision. */
export type Cluster = {
  /** The etcd revision of this state. It increases monotonically. */
  readonly revision: number;
  readonly members: ReadonlyMap<string, ReplicaMember>;
  readonly holders: ReadonlyMap<ReplicaClaim, ClaimHolder>;
  /** Added to `revision` and to every epoch that sidecars receive. Default: 0. */
  readonly offset?: number;
};

export function memberKey(name: string): string {
  return MEMBERS + name;
}

export function claimKey(claim: ReplicaClaim): string {
  return claim === 'publisher' ? ROOT + claim : SHARD_KEYS + formatShard(claim);
}

/** Formats a shard's number for a key. All have two digits, so that none is a prefix of another. */
export function formatShard(shard: number): string {
  return String(shard).padStart(2, '0');
}

const CLAIM_OF_KEY: ReadonlyMap<string, ReplicaClaim> = new Map(
  CLAIMS.map((claim) => [claimKey(claim), claim]),
);

/** Parses the membership keys. An unreadable member is skipped; an unreadable claim counts as held. */
export function readCluster({ revision, entries }: Reading): Cluster {
  const members = new Map<string, ReplicaMember>();
  const holders = new Map<ReplicaClaim, ClaimHolder>();
  for (const entry of entries) {
    const claim = CLAIM_OF_KEY.get(entry.key);
    if (claim !== undefined) holders.set(claim, readHolder(entry));
    const member = readMember(entry);
    if (member !== undefined) members.set(entry.key.slice(MEMBERS.length), member);
  }
  const offset = Number(entries.find(({ key }) => key === OFFSET_KEY)?.value);
  return { revision, members, holders, ...(Number.isSafeInteger(offset) && offset > 0 && { offset }) };
}

function readMember({ key, value, modRevision }: StoreEntry): ReplicaMember | undefined {
  const { address, healthPort, policies, lease } = parseJsonMap(value);
  if (!key.startsWith(MEMBERS) || typeof address !== 'string') return undefined;
  return {
    address,
    healthPort: typeof healthPort === 'number' ? healthPort : 0,
    policies: textOf(policies),
    lease: textOf(lease),
    revision: modRevision,
  };
}

function readHolder({ value, modRevision }: StoreEntry): ClaimHolder {
  const { replica, lease } = parseJsonMap(value);
  return { replica: textOf(replica), lease: textOf(lease), epoch: modRevision };
}

/** Whether every claim is held by a member. */
export function isFullyOwned({ holders, members }: Cluster): boolean {
  return CLAIMS.every((claim) => members.has(holders.get(claim)?.replica ?? ''));
}
