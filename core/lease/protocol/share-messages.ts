// The messages about shares and fallback allowances. See design/lease-design.md and test/models/share.pml.
// A share is units that the owner has leased to one sidecar. A fallback allowance is the fraction of a rate that a
// sidecar may use while its owner is unavailable. Units are integers.
// Invariant: amounts are totals since the share began, so lost, duplicated and late messages do no harm.

import type { SharedCall } from './shared-call.ts';

/** The largest share of a concurrency limit. */
export const MAX_SLOTS = 4_096;

/** Identifies a bucket by a rule and a call that uses the bucket. */
export type BucketOfCall = { readonly rule: string; readonly call: SharedCall };

/** A sidecar's report of one fallback allowance. */
export type AllowanceReport = {
  /** The sidecar begins a new session with each owner, and whenever a reply expires. */
  readonly session: number;
  /** The number of the last reply that the sidecar applied in this session; 0 for none. */
  readonly acked: number;
  /** A fraction of the rate, from 0 to 1. */
  readonly allowance: number;
  /** Whether the sidecar has had no call for a minute. */
  readonly isIdle: boolean;
};

/** The owner's reply about one fallback allowance. */
export type AllowanceReply = {
  readonly session: number;
  /** The reply's sequence number. */
  readonly number: number;
  readonly allowance: number;
  /** The reply is valid this long from its receipt. After that the sidecar falls back to its allowance. */
  readonly validityMs: number;
  /** Whether less than half of the limit is in use. */
  readonly isLightlyUsed: boolean;
};

/** A report of the equal allowance. It applies to every bucket of a rate, used or not. */
export type EqualAllowanceReport = AllowanceReport & {
  readonly rule: string;
  /**
   * An upper bound on how long any sidecar has been disconnected. It is `silentMs` from the last reply, plus the time
   * since that reply.
   */
  readonly silentMs: number;
  /** The largest amount that this sidecar spent from a single bucket while disconnected, before it restarted. */
  readonly spentBefore: number;
};

export type EqualAllowanceReply = AllowanceReply & {
  readonly rule: string;
  /** No sidecar has been using its allowance for longer than this. */
  readonly silentMs: number;
};

/**
 * A sidecar's report of its share of one bucket. `allowance` is the usage-based one, which adds to the equal
 * allowance.
 */
export type ShareReport = AllowanceReport & {
  /** The sidecar's number for the share. It only increases: a share that is opened again gets a new number. */
  readonly bucket: number;
  /** Identifies the bucket. Sent until the sidecar has applied a reply of this session. */
  readonly of: BucketOfCall | undefined;
  /** The report's sequence number within this share. */
  readonly seq: number;
  readonly leasedTotal: number;
  readonly returned: number;
  /** Units that the sidecar may spend now. Negative if it is in debt. */
  readonly level: number;
  /**
   * `refilled` is the total refilled from the fallback allowance, and is counted when the sidecar reconnects.
   * `refilledKnown` is the part that an owner has acknowledged.
   */
  readonly refilled: number;
  readonly refilledKnown: number;
  /** Leased units that the sidecar has spent and that no owner has acknowledged. */
  readonly spentUnknown: number;
  /** Units that finished calls reserved and did not use. */
  readonly refunded: number;
  /** The age of the oldest call with a refund that may not have reached the owner yet. */
  readonly refundAgeMs: number;
  /**
   * For a budget, `settled + open` is the total charged to calls, both from the share and through grants. Running calls
   * may still refund the `open` part. A rate has neither field.
   */
  readonly settled?: number | undefined;
  readonly open?: number | undefined;
  /** The usual cost of a call. */
  readonly typical: number;
  /**
   * The largest cost of a call. For a budget, the largest cost of the calls that start between two acknowledgements.
   * The sidecar may spend that much before the owner acknowledges it.
   */
  readonly largest: number;
  /** Absent unless the budget keeps margins for running calls, and the sidecar has or needs any. */
  readonly margin?: MarginReport | undefined;
  /** The period end from the owner's last reply. */
  readonly periodEndMs: number;
  /** Whether the sidecar keeps its share across a restart. */
  readonly persists: boolean;
  /** Whether the sidecar has closed the share and returned all its units. */
  readonly isOver: boolean;
  /**
   * For a budget, in a sidecar's last report: the part of `returned` that the share still held at the shutdown. If it is
   * set, `settled` includes all calls.
   */
  readonly released?: number | undefined;
};

/** What a sidecar's calls may cost beyond their reservations (core/bucket/margins.ts). See test/models/margin.pml. */
export type MarginReport = {
  /** The most by which the share can go into debt before the next reply. The owner sets this much aside. */
  readonly held: number;
  /** The usual margin of a call, and the largest sum of margins that the sidecar has recently needed. */
  readonly typical: number;
  readonly peak: number;
};

/** The owner's reply about the share of one bucket. */
export type ShareReply = AllowanceReply & {
  /** As in ShareReport. */
  readonly bucket: number;
  /** The sequence number of the last report that the owner has processed for this share. */
  readonly asOf: number;
  readonly leasedTotal: number;
  /** The units that the sidecar should hold. It returns any excess. */
  readonly share: number;
  /** For a budget, the most that the sidecar's running calls may cost beyond its share. Absent if that is 0. */
  readonly margin?: number | undefined;
  /** For a budget, the end of the period that these units belong to, by the owner's wall clock. For other limits, 0. */
  readonly periodEndMs: number;
  /** Units of the bucket that the owner and other sidecars have, as last reported. */
  readonly elsewhere: number;
  /** For a budget that has top-ups: see `topUpsOf`. Only for display and warnings. */
  readonly topUps?: number;
  /**
   * For the next `denyMs`, the sidecar locally denies any call that costs at least this many units. 0 disables local
   * denials.
   */
  readonly deniedUnits: number;
  readonly denyMs: number;
  /**
   * The wait until the sidecar's next round at a contended bucket, or 0 for none. Until then it decides calls from its
   * share.
   */
  readonly roundWaitMs: number;
};

/**
 * A report of a share of a concurrency limit. The sidecar holds `leasedTotal - returned` slots, of which `level` are
 * idle. `largest` is its peak demand in concurrent calls. Such a share does not expire.
 */
export type SlotReport = Pick<
  ShareReport,
  'bucket' | 'of' | 'seq' | 'acked' | 'leasedTotal' | 'returned' | 'level' | 'largest' | 'isOver'
>;

/**
 * The reply to a `SlotReport`. If `number` is 0, the owner is not counting the share, so the sidecar must not start
 * calls on it.
 */
export type SlotReply = Pick<
  ShareReply,
  'bucket' | 'number' | 'asOf' | 'leasedTotal' | 'share' | 'elsewhere'
>;

/** The fields of a report that are about shares. */
export type ShareReports = {
  readonly equalAllowances: readonly EqualAllowanceReport[];
  readonly shares: readonly ShareReport[];
  /** The reports on slot shares. Omitted if there are none. */
  readonly slotShares?: readonly SlotReport[];
};

/** The fields of a reply that are about shares. */
export type ShareReplies = {
  readonly equalAllowances: readonly EqualAllowanceReply[];
  readonly shares: readonly ShareReply[];
  /** The numbers of the shares that the owner confirms as closed. */
  readonly closed: readonly number[];
  /** The replies on slot shares. Omitted if there are none. */
  readonly slotShares?: readonly SlotReply[];
};

/** The value for a reply without share updates. */
export const NO_SHARE_REPLIES: ShareReplies = { equalAllowances: [], shares: [], closed: [] };

/** The leased units that a sidecar has spent. */
export function spentOf({ leasedTotal, returned, level }: ShareReport): number {
  return leasedTotal - returned - level;
}
