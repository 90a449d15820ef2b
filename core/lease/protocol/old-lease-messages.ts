// Timed leases, which older sidecar versions still report during an upgrade. Invariant: this version accounts for them
// but never grants any.

import type { SharedCall } from './shared-call.ts';

/** A slice of a token bucket's rate and burst. Both are integers, so that slices add up exactly. */
export type BucketPart = {
  /** The refill rate, in thousandths of a unit per second. */
  readonly milliPerS: number;
  /** The capacity, in units. */
  readonly burst: number;
};

/** A timed lease of an earlier owner. `rule` and `call` name the bucket. `floor` is the fallback allowance. */
export type PreviousLease = {
  readonly rule: string;
  readonly call: SharedCall;
  readonly part: BucketPart;
  readonly floor: BucketPart;
};

/**
 * A sidecar's report on one bucket. It is sent if the sidecar has a timed lease on the bucket, or has enough calls to
 * qualify for one.
 */
export type LeaseReport = {
  /** The sidecar's number for the bucket. Numbers are never reused. */
  readonly bucket: number;
  /** Identifies the bucket. Sent while no lease of this session is active. */
  readonly before: PreviousLease | undefined;
  /** The newest lease that the sidecar applied in this session; 0 for none. It will not use an older one again. */
  readonly leaseSeq: number;
  /** Total units that the sidecar gave up in this session because its lease shrank. The owner may reuse them. */
  readonly returned: number;
  /** The demand of all calls at the sidecar, allowed or denied, in thousandths of a unit per second. */
  readonly demandMilliPerS: number;
  /** The portion of `demandMilliPerS` that is certain. */
  readonly sureMilliPerS: number;
  /** Units of a typical call. */
  readonly callSize: number;
  /** Units in the sidecar's own bucket. Used only for views and response headers. */
  readonly level: number;
};
