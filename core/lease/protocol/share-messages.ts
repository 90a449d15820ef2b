// What a sidecar and the owner of a shard say to each other of shares: docs/adr/0021-local-shares.md, verify/share.pml.
//
// Amounts are totals since a share began, so lost, doubled and late messages do no harm. Units are whole. Times are milliseconds.

import type { HeldLease } from './old-lease-messages.ts';

/**
 * Of a budget a sidecar spends less than this part of its share before the owner knows of it, or one call: so much is lost with it, and the
 * rest comes back.
 */
export const UNREPORTED_PART = 1 / 64;

/** A sidecar may hold so many times its share: that is no more than its part of the burst. */
export const SLACK = 1.1;

/** After this time a silent sidecar is forgotten. One that has had no answer since its start reports it as `silentMs`. */
export const LONGEST_SILENCE_MS = 86_400_000;

/** Which bucket is meant: that of this call under this rule. */
export type BucketOfCall = Pick<HeldLease, 'rule' | 'call'>;

/** From a sidecar, about a part of a rate on which it lives when it is cut off. */
export type PartReport = {
  /** The sidecar begins a new one with each owner, and when an answer has expired. */
  readonly session: number;
  /** The last answer of this session that it took; 0: none. */
  readonly acked: number;
  /** From 0 to 1. */
  readonly part: number;
  /** No call for a minute. */
  readonly isIdle: boolean;
};

/** From the owner, about such a part. */
export type PartAnswer = {
  readonly session: number;
  /** Ascending. */
  readonly number: number;
  readonly part: number;
  /** The answer is good for so long from its receipt. Then the sidecar lives on its part. */
  readonly goodMs: number;
  /** Less than half of the limit is in use. */
  readonly isCalm: boolean;
};

/** About the part that a sidecar has of every bucket of a rate, also of those that it has never used. */
export type EqualPartReport = PartReport & {
  readonly rule: string;
  /** As in the last answer, and the time since. */
  readonly silentMs: number;
  /** The most that an earlier process of this sidecar has spent of any bucket while it was cut off. */
  readonly spentBefore: number;
};

export type EqualPartAnswer = PartAnswer & {
  readonly rule: string;
  /** No sidecar has lived on its part for longer. */
  readonly silentMs: number;
};

/** From a sidecar, about its share of one bucket. Its `part` goes by use, and comes on top of the equal one. */
export type ShareReport = PartReport & {
  /** The sidecar's number for the share. Ascending: a share that begins again has another one. */
  readonly bucket: number;
  /** Said until an answer of this session was taken. */
  readonly of: BucketOfCall | undefined;
  /** Ascending over the reports of this share. */
  readonly seq: number;
  readonly leasedTotal: number;
  readonly returned: number;
  /** What it may spend now; below 0 it owes. */
  readonly level: number;
  /** What it took without a lease while it was cut off, counted when that ends; and how much of that an owner knows. */
  readonly refilled: number;
  readonly refilledKnown: number;
  /** What it has spent of its leases that no owner knows. */
  readonly spentUnknown: number;
  /** What calls that are over had set aside and did not use. */
  readonly refunded: number;
  /** How long ago the first call was admitted whose refund the owner may not know. */
  readonly refundAgeMs: number;
  /** What a call usually costs, and the most that one has cost. */
  readonly typical: number;
  readonly largest: number;
  /** As in the last answer. */
  readonly periodEndMs: number;
  /** After a restart the sidecar goes on with what it holds. */
  readonly persists: boolean;
  /** The sidecar has given all of it back. */
  readonly isOver: boolean;
};

/** From the owner, about the share of one bucket. */
export type ShareAnswer = PartAnswer & {
  /** As in ShareReport. */
  readonly bucket: number;
  /** The last report of this share that the owner has counted. */
  readonly asOf: number;
  readonly leasedTotal: number;
  /** What the sidecar should hold; more goes back. */
  readonly share: number;
  /** When the period of a budget ends in which the owner has counted this, by its wall clock; 0 for other limits. */
  readonly periodEndMs: number;
  /** Units of the bucket that the owner and other sidecars have, as far as the owner has heard. */
  readonly elsewhere: number;
  /** Calls of so many units are denied for `denyMs`: until then there will be nothing for them. 0: none are. */
  readonly deniedUnits: number;
  readonly denyMs: number;
  /** Many sidecars want more than there is: for so long this one decides calls by what it holds, and asks for no more. 0: it may ask. */
  readonly turnMs: number;
};

/** All that one report says of shares. */
export type ShareReports = {
  readonly equalParts: readonly EqualPartReport[];
  readonly shares: readonly ShareReport[];
};

/** All that one reply says of shares. */
export type ShareAnswers = {
  readonly equalParts: readonly EqualPartAnswer[];
  readonly shares: readonly ShareAnswer[];
  /** Shares of which the owner knows that they are over. */
  readonly closed: readonly number[];
};

/** A reply that says nothing of them. */
export const NO_SHARE_ANSWERS: ShareAnswers = { equalParts: [], shares: [], closed: [] };

/** What a sidecar has spent of its leases. */
export function spentOf({ leasedTotal, returned, level }: ShareReport): number {
  return leasedTotal - returned - level;
}
