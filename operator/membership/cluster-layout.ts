// What replicas know of each other, in etcd below /flyball/v1/cluster/, so that one reading shows all of it at one revision:
//
//   members/NAME   a replica that runs. With its lease.
//   shards/07      who owns the shard. Written once for each ownership, with the owner's lease: its revision is the epoch.
//   publisher      who publishes policies, in the same way.
//   offset         added to every revision and epoch that sidecars get. Written by a restore, after which etcd counts from lower down.

import { SHARDS } from '../../core/lease/protocol/shard.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { type Entry, KEY_PREFIX, type Reading } from '../store/store.ts';

const ROOT = `${KEY_PREFIX}v1/cluster/`;
const MEMBERS = `${ROOT}members/`;
const SHARD_KEYS = `${ROOT}shards/`;

export const CLUSTER_PREFIX = ROOT;
export const OFFSET_KEY = `${ROOT}offset`;

/** What one replica has at a time: a shard, or the right to publish. */
export type Claim = number | 'publisher';

/** Every claim there is. */
export const CLAIMS: readonly Claim[] = [...Array.from({ length: SHARDS }, (_, shard) => shard), 'publisher'];

/** What a replica says of itself. */
export type Member = {
  /** Where sidecars reach it, HOST:PORT. */
  readonly address: string;
  /** Where its own machine can ask it for its views. */
  readonly healthPort: number;
  /** Digest of the policies in its directory; empty where they are broken. */
  readonly policies: string;
  /** The lease of this run of it. */
  readonly lease: string;
  /** It knows shares: see core/lease. */
  readonly spreads: boolean;
  /** Of the entry. */
  readonly revision: number;
};

/** Who has a claim. */
export type Holder = {
  readonly replica: string;
  /** The lease that it goes with: names one run of the replica. */
  readonly lease: string;
  /** Revision of the claim. */
  readonly epoch: number;
};

/** All replicas and what they own, at one revision. */
export type Cluster = {
  /** Ascending. */
  readonly revision: number;
  readonly members: ReadonlyMap<string, Member>;
  readonly holders: ReadonlyMap<Claim, Holder>;
  /** Sidecars know `revision` and every epoch as so much higher. Left out: 0. */
  readonly offset?: number;
};

export function memberKey(name: string): string {
  return MEMBERS + name;
}

export function claimKey(claim: Claim): string {
  return claim === 'publisher' ? ROOT + claim : SHARD_KEYS + String(claim).padStart(2, '0');
}

const CLAIM_OF_KEY: ReadonlyMap<string, Claim> = new Map(CLAIMS.map((claim) => [claimKey(claim), claim]));

/** Members that cannot be read are left out; a claim that cannot be read is somebody's. */
export function readCluster({ revision, entries }: Reading): Cluster {
  const members = new Map<string, Member>();
  const holders = new Map<Claim, Holder>();
  for (const entry of entries) {
    const claim = CLAIM_OF_KEY.get(entry.key);
    if (claim !== undefined) holders.set(claim, readHolder(entry));
    const member = readMember(entry);
    if (member !== undefined) members.set(entry.key.slice(MEMBERS.length), member);
  }
  const offset = Number(entries.find(({ key }) => key === OFFSET_KEY)?.value);
  return { revision, members, holders, ...(Number.isSafeInteger(offset) && offset > 0 && { offset }) };
}

/** Does every replica know shares? Until then none gives any: another one would not know of them when it takes over. */
export function isSpreading({ members }: Cluster): boolean {
  return members.size > 0 && [...members.values()].every(({ spreads }) => spreads);
}

function readMember({ key, value, modRevision }: Entry): Member | undefined {
  const { address, healthPort, policies, lease, spreads } = parseJsonMap(value);
  if (!key.startsWith(MEMBERS) || typeof address !== 'string') return undefined;
  return {
    address,
    healthPort: typeof healthPort === 'number' ? healthPort : 0,
    policies: textOf(policies),
    lease: textOf(lease),
    spreads: spreads === true,
    revision: modRevision,
  };
}

function readHolder({ value, modRevision }: Entry): Holder {
  const { replica, lease } = parseJsonMap(value);
  return { replica: textOf(replica), lease: textOf(lease), epoch: modRevision };
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}
