// The owner's tuning: how fast, how fairly and how fully a limit is used, and at what cost in messages and memory.
// Changing these values cannot cause a limit to be exceeded, and sidecars need not know them: see
// test/core/lease/tuning.slow.test.ts. The safety-critical constants are in protocol/safety.ts.

/** The defaults. */
export const OWNER_TUNING = {
  shard: {
    /** How often reservations of long calls are renewed, and full buckets are evicted. */
    sweepMs: 5_000,
    /** How often running tools are charged for their time. */
    chargeMs: 1_000,
    /** How often unused accounts of buckets are closed. */
    closeMs: 2_000,
    /** While a write of more records than this is running, the due usage is not recomputed for each report. */
    manyRecords: 1_024,
  },
  requests: {
    /** The time that sidecars get to apply changed policies. It is shorter than their timeout for an owner. */
    applyTimeoutMs: 1_500,
    /**
     * The longest that a call waits for a new owner to determine the remaining units. It equals the wait for a fallback
     * allowance to fill.
     */
    unknownHoldMs: 15_000,
    /**
     * How often a request that waits for a new owner is rechecked. Throttled because there may be thousands of reports
     * per second.
     */
    unknownRetryMs: 100,
    /**
     * Requests wait for missing sidecars only this long after a takeover. The kubelet may need 90 s to deliver a new CA
     * to a sidecar.
     */
    missingTimeoutMs: 120_000,
    /** The longest wait for the hub. It is long enough for the hub to recall other clusters' chunks. */
    drawHoldMs: 3_000,
    /** Maximum number of requests that wait for a new owner or for the hub. */
    maxWaiting: 1_024,
  },
  shares: {
    /** Work that costs a message or a computation per sidecar is done for at most this many sidecars. */
    fewSidecars: 32,
    /** Reply validity grows by this much per sidecar, which keeps renewals at 200 reports per second in total. */
    validityPerSidecarMs: 15,
    /** Maximum number of unacknowledged replies that are tracked separately. Further ones are merged. */
    maxUnacknowledged: 32,
    /** Recent usage is averaged over this multiple of the time that the bucket takes to fill. */
    memoryFills: 4,
    /** A call can get a refund for at least this long after it was allowed. */
    refundMs: 60_000,
    /** The number of intervals into which `refundMs` is divided. */
    refundIntervals: 64,
    /** A sidecar denies calls by itself, or waits for its round, for at most this long. */
    maxDeniedMs: 15_000,
    /** Local denials also end after this fraction of the fill time. */
    deniedFillFraction: 0.25,
  },
  /** How much a busy sidecar leaves in the bucket for others, if calls do not queue. */
  forOthers: {
    /** The fraction of the bucket that a sidecar leaves if it used the whole rate. */
    fraction: 0.4,
    /**
     * The exponent applied to the sidecar's fraction of the rate. It is small, so that a sidecar with very little usage
     * leaves much less.
     */
    exponent: 0.25,
    /** Units leased to other sidecars beyond this fraction of the bucket are deducted from the amount to leave. */
    heldFraction: 0.2,
    /**
     * A sidecar leaves at most the refill over this time, so that any sidecar can use the last units of a slow limit.
     */
    refillMs: 60_000,
  },
  /** Sizing of budget shares and chunks, which are lost if their holder dies, and bounds on saved accounting state. */
  budgets: {
    /** The share of a low-usage holder, in calls. Including slack, this is five calls. */
    fewCalls: 4.5,
    /**
     * Usage is recorded in intervals of this fraction of the observed time, clamped to [minIntervalMs, maxIntervalMs].
     */
    intervalFraction: 0.125,
    minIntervalMs: 1_000,
    maxIntervalMs: 300_000,
    /** The minimum time over which a spending rate is measured. */
    minPaceMs: 30_000,
    /**
     * A share worth at least `manyCalls` calls is topped up at most every `topUpMs`, unless it falls below the fraction
     * `topUpBelow` of its target.
     */
    manyCalls: 64,
    topUpMs: 30_000,
    topUpBelow: 2 / 3,
    /**
     * Maximum number of share snapshots saved with a budget: `maxMarks` in a regular write, and `maxFinalMarks` in an
     * owner's final write.
     */
    maxMarks: 128,
    maxFinalMarks: 4_096,
  },
  recall: {
    /** The maximum time that a call waits for recalled units. */
    waitMs: 120,
    /** Like `waitMs`, for slow limits, where a denial would last hours. */
    slowWaitMs: 1_000,
    /** The shortest time between two recalls. */
    pauseMs: 250,
    /** A recall of a fast rate reaches at most this many sidecars. */
    maxSidecars: 128,
  },
  rounds: {
    /** Rounds begin above this many share reports and reserve requests a second. */
    crowdedPerS: 600,
    /** No sidecar waits for a round while the bucket is fuller than this. */
    nearlyFull: 0.9,
    /** One round leases to all sidecars together at most what refills in this time. */
    roundMs: 1_000,
    /** A report that arrives up to this long before its round is treated as on time. */
    earlyMs: 50,
    /** A sidecar that is this late loses its round. */
    lateMs: 150,
    /** Rounds end this long after the last wait. */
    endMs: 2_000,
    /** A sidecar that received nothing waits as if it had received this fraction of a round. */
    minTaken: 0.25,
    /**
     * The approximate half-life of waits while the bucket is full. Faster scaling would make sidecars arrive in waves.
     */
    scalingMs: 1_100,
    minScale: 0.01,
  },
  parties: {
    /** How long the usage of parties is cached, plus a small increment per sidecar. */
    cacheMs: 20,
    /**
     * A sidecar counts as busy unless its usage is this many standard deviations below that of its party's busy
     * sidecars.
     */
    deviations: 3,
    /**
     * The exponent applied to a party's relative usage: 5 % less than the top party counts as about half. A lower
     * exponent would separate parties too weakly.
     */
    steepness: 12,
    /** A party catches up faster if it waits less than this fraction of the usual time. */
    frequent: 0.25,
  },
  slots: {
    /**
     * The minimum share. Above it, a share is twice its sidecar's peak concurrency, which bounds the slots that a lost
     * sidecar can block.
     */
    minShare: 8,
    /** The maximum time that a call waits for recalled slots. */
    recallMs: 1_000,
    /** Nothing is leased for this long after a call lacked a slot. The owner's queue orders the calls meanwhile. */
    busyMs: 5_000,
    /** A sidecar gets no leases after this long (three heartbeats) without a report. */
    disconnectedMs: 30_000,
    /** How often shares are adjusted, and recalls repeated. */
    sweepMs: 250,
  },
  /** A cluster's side of multi-cluster budgets. */
  chunks: {
    /** The shortest time between two draws. */
    pauseMs: 100,
    /** How often all chunks are checked and the hub is polled. The hub can only recall a chunk in a reply. */
    checkMs: 1_000,
    /** The draw interval of a shard without multi-cluster budgets. Needed because a new hub waits for every shard. */
    quietMs: 30_000,
    /** How long a reply's figure for the other clusters' remaining units is considered current. */
    freshMs: 2_000,
    /** A chunk is returned after this long without a call. */
    unusedMs: 86_400_000,
  },
  hub: {
    /** How long a recall of a key stays active. It spans several `checkMs`, so that every cluster sees it. */
    recallMs: 3_000,
    /** No call waits for the units of a cluster that has been silent for this long. */
    silentMs: 10_000,
    /**
     * A cluster lists its chunks again this long after one was rejected, by which time clocks or policies may have
     * converged.
     */
    relistMs: 10_000,
  },
};

export type OwnerTuning = {
  readonly [Group in keyof typeof OWNER_TUNING]: Readonly<(typeof OWNER_TUNING)[Group]>;
};
