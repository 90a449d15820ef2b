// Timed leases, which sidecars of earlier versions still report during an upgrade.

import type { SharedCall } from './shared-call.ts';

/** A part of a token bucket. Whole numbers, so that parts add up exactly. */
export type BucketPart = {
  /** Thousandths of a unit that it earns per second. */
  readonly milliPerS: number;
  /** The most units that it holds. */
  readonly burst: number;
};

/** What a sidecar holds of the bucket of this call under this rule, as an earlier owner lent it. */
export type HeldLease = {
  readonly rule: string;
  readonly call: SharedCall;
  readonly part: BucketPart;
  readonly floor: BucketPart;
};

/** How a bucket stands at a sidecar that has a lease of it, or so many calls for it that a lease may be worth it. */
export type LeaseReport = {
  /** The sidecar's number for the bucket. It never means another one. */
  readonly bucket: number;
  /** Said while no lease of this session is in force. It tells which bucket is meant. */
  readonly before: HeldLease | undefined;
  /** The newest lease of this session that was taken here: nothing older will be used again. 0 for none. */
  readonly leaseSeq: number;
  /** Units that were cut off when a lease became smaller, all of this session together. The owner may have them. */
  readonly returned: number;
  /** Thousandths of a unit per second that calls want here: admitted or not, asked for at the owner or not. */
  readonly demandMilliPerS: number;
  /** As much of it as is certain. */
  readonly sureMilliPerS: number;
  /** Units of a typical call. */
  readonly callSize: number;
  /** Units that the sidecar's own bucket holds: for people and headers, as `elsewhere` is. */
  readonly level: number;
};
