// A sidecar's tuning: how often it reports, retries and saves, and how long its calls wait.
// Changing these values cannot cause a limit to be exceeded, provided that fractions stay within [0, 1]. Owners need
// not know them. See test/core/lease/tuning.slow.test.ts. The safety-critical constants are in protocol/safety.ts.

/** The defaults. */
export const SIDECAR_TUNING = {
  /** How often a sidecar checks what is due. */
  tickMs: 50,
  /**
   * The retry interval for requests, completions and closed shares. It also applies to an allowance once the owner's
   * reply has expired.
   */
  retryMs: 1_000,
  /** Maximum number of unanswered reports that are tracked separately. */
  maxPendingReports: 16,

  // ---- Reserve requests ----
  /**
   * The heartbeat interval while a request is waiting. It is short because a grant's lifetime counts from the newest
   * report that the owner has received.
   */
  waitingHeartbeatMs: 250,
  /** The heartbeat while granted calls run. */
  runningHeartbeatMs: 1_000,
  /** A grant is acknowledged within this time. Until then, the grant occupies capacity in the owner's bucket. */
  acknowledgeMs: 100,
  /** Like `acknowledgeMs`, but for small grants. A grant is small if `smallGrants` of them fit into the burst. */
  acknowledgeSmallMs: 300,
  smallGrants: 10,
  /** The bounds on the number of requests for the same buckets that wait at the owner. Others wait in the sidecar. */
  minWindow: 8,
  maxWindow: 1_000,
  /** A denial also applies to queued requests that could wait up to this much longer than the denied one. */
  denyAheadMs: 250,

  // ---- Pacing ----
  /**
   * The sidecar waits up to this long for a reply before sending the next report, and batches changes in the meantime.
   * A slower reply counts as late.
   */
  usualReplyMs: 100,
  /** The pause between two reports is this multiple of the owner's reply delay, capped below GRANT_MS. */
  pausePerLateness: 4,
  maxPauseMs: 900,
  /** After the sidecar uses its round, other calls wait at most this long for the reply. */
  roundReplyMs: 2_000,

  // ---- Load shedding ----
  /** The reply delay above which a sidecar falls back. It is `leastMs` plus a part of `rangeMs`, by priority. */
  shareDelay: { leastMs: 150, rangeMs: 300 },
  /** Like `shareDelay`, for pausing reserve requests. It ends near GRANT_MS. */
  requestDelay: { leastMs: 125, rangeMs: 825 },
  /** Up to this much of a delay is attributed to the network, and added to both. */
  maxBaseDelayMs: 700,
  /** Up to this much of that part is left out of the reported delay. More could hide a steady overload. */
  maxUnreportedMs: 200,
  /** How fast the estimate of that part rises, per millisecond, so that it follows a slower route. */
  baseDelayDrift: 0.001,
  /** Replies must be late for this long before the first pause. Other priorities scale it by their weight. */
  standingDelayMs: 1_500,
  /** The first pause, and the longest. A sidecar still reports to a new owner within REPORT_TIMEOUT_MS. */
  minBackoffMs: 2_000,
  maxBackoffMs: 8_000,
  /** Replies must be timely for this long before a sidecar leaves its fallback. */
  trialMs: 2_000,
  /**
   * After a sidecar has given up this much of a rate, it is among the last to shed load for `reductionMs`. The amount is
   * absolute, so that this applies to few sidecars in any fleet.
   */
  largeReduction: 0.02,
  reductionMs: 30_000,

  // ---- Allowances ----
  /** How many times the sidecar renews its allowance during one reply's validity period. */
  renewals: 3,
  /** Like `renewals`, for a reply that is valid for longer than MAX_VALIDITY_MS. That leaves more time for retries. */
  longRenewals: 2,
  /** An unanswered renewal is retried this many times per validity period, but at least `minRenewalRetryMs` apart. */
  renewalRetries: 10,
  minRenewalRetryMs: 250,
  /** A limit is idle after this long without a call. The owner's replies about an idle limit are valid for longer. */
  idleMs: 60_000,
  /**
   * An allowance reduction of at least this size is acknowledged immediately, because other sidecars are waiting for
   * it. Adding one sidecar to a few dozen is enough to cause such a reduction.
   */
  urgentReduction: 0.0005,
  /**
   * A fallback allowance starts empty. Under a lightly used limit, calls wait up to this long for it to fill, as they
   * would wait for the owner.
   */
  fillingWaitMs: 15_000,

  // ---- Shares ----
  /** Spent units are reported after this time at the latest. */
  reportMs: 1_000,
  /** How often a top-up is requested for a share that is more than half spent. */
  topUpMs: 200,
  /** A recent peak of demand loses this fraction with each call, so it halves in about 700 calls. */
  peakDecay: 0.001,
  /** Calls that go to the owner within this time of each other count as one burst. */
  burstMs: 250,
  /**
   * A share is closed after this long without a call. Once the open shares would fill half a report, `crowdedUnusedMs`
   * applies instead.
   */
  unusedMs: 86_400_000,
  crowdedUnusedMs: 120_000,
  /** How often unused extra shares are evicted during an outage. */
  sweepMs: 10_000,
  /**
   * The maximum interval between reports of a slot share. The minimum is `slotReportMs`, unless an owner is waiting for
   * the report.
   */
  slotHeartbeatMs: 10_000,
  slotReportMs: 500,

  // ---- Saved state. It understates the sidecar's units, so that most calls and replies need no write. ----
  /** The minimum interval between optional writes, which are those not required for a safe restart. */
  saveMs: 500,
  /**
   * Only a fraction of each amount is saved. The three fields give the fraction for an allowance, for a slow limit's
   * units, and for a lightly used fast limit's units. Each must be at most 1, or a restart would restore more than the
   * sidecar had.
   */
  savedAllowance: 0.8,
  savedSlow: 15 / 16,
  savedFast: 0.5,
  /** No units are saved for a limit that fills faster than this. */
  minSavedFillMs: 10_000,
};

export type SidecarTuning = Readonly<typeof SIDECAR_TUNING>;
