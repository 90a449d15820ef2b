// Tuning parameters for the owner. They trade speed, fairness and limit utilization against message and memory cost.
// Changing them cannot cause a limit to be exceeded, and sidecars do not need to know them (see
// test/core/lease/tuning.slow.test.ts). The safety-critical constants are in protocol/safety.ts.

/** The defaults. */
export const OWNER_TUNING = {
  shard: {
    /** How often reservations of long calls are renewed, and full buckets are evicted. */
    sweepMs: 5_000,
    /** How often running tools are charged for their time, and running calls are checked for a silent sidecar. */
    chargeMs: 1_000,
    /** How often unused accounts of buckets are closed, and budgets are checked for silent sidecars. */
    closeMs: 2_000,
    /**
     * The threshold for a large write. While a write with more records is in progress, the usage to save is not
     * recomputed on each report.
     */
    manyRecords: 64,
    /**
     * The pause after a write, in a shard with more than `shares.manySidecars`. A write costs as much CPU time as ten
     * reports, and without a pause most writes would serve a single sidecar.
     */
    writePauseMs: 100,
  },
  requests: {
    /**
     * How long sidecars get to apply changed policies. This is shorter than the time that a sidecar waits for the owner
     * to reply.
     */
    applyTimeoutMs: 1_500,
    /**
     * The maximum time that a call waits while a new owner determines how many units remain. A call waits equally long
     * for a fallback allowance to fill.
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
    /**
     * Calls stop waiting for the running calls of a sidecar that has been silent for this long. One that sheds load
     * pauses its reports for up to 8 s.
     */
    stalledAfterMs: 15_000,
    /** The time that a late sidecar may need to recover. Shorter holds do not count on that, because most would expire. */
    recoveryMs: 5_000,
    /** The longest wait for the hub. It is long enough for the hub to recall other clusters' chunks. */
    drawHoldMs: 3_000,
    /** Maximum number of requests that wait for a new owner or for the hub. */
    maxWaiting: 1_024,
  },
  shares: {
    /** Operations that cost one message or computation per sidecar run only for up to this many sidecars. */
    fewSidecars: 32,
    /** With more sidecars, each gets its first lease of a rate only for a call that comes this long after its first. */
    firstBurstMs: 100,
    /** For this long, a new share without any usage gets an equal part of the usage-based allowances. */
    newShareMs: 60_000,
    /** If more sidecars are disconnected, their overlaps are recomputed this often. */
    overlapRefreshMs: 250,
    /** Reply validity grows by this much per sidecar, which keeps renewals at 200 reports per second in total. */
    validityPerSidecarMs: 15,
    /**
     * With more sidecars than this in a shard, all replies about its budgets are valid as long as those to an idle
     * sidecar. That cuts the renewals to a third. In return, a sidecar without an owner waits longer before it can spend
     * its whole share.
     */
    manySidecars: 1_000,
    /** Maximum number of unacknowledged replies that are tracked separately. Further ones are merged. */
    maxUnacknowledged: 32,
    /** Recent usage is averaged over this multiple of the time that the bucket takes to fill. */
    memoryFills: 4,
    /** A call can get a refund for at least this long after it was allowed. */
    refundMs: 60_000,
    /** The number of intervals into which `refundMs` is divided. */
    refundIntervals: 64,
    /** The maximum time that a sidecar denies calls locally or waits for its round. */
    maxDeniedMs: 15_000,
    /** Local denials also end after this fraction of the time that the bucket takes to fill. */
    deniedFillFraction: 0.25,
  },
  /** How much a busy sidecar leaves in the bucket for others, if calls do not queue. */
  forOthers: {
    /** The fraction of the bucket that a sidecar must leave for others if it has been using the entire rate. */
    fraction: 0.4,
    /**
     * The exponent applied to the sidecar's fraction of the rate. It is small so that a nearly idle sidecar has to
     * leave much less in the bucket.
     */
    exponent: 0.25,
    /**
     * If other sidecars have leased more than this fraction of the bucket, the excess is deducted from the amount to
     * leave for them.
     */
    heldFraction: 0.2,
    /**
     * The amount to leave is capped at what the bucket refills in this time, so that any sidecar can use the last units
     * of a slow limit.
     */
    refillMs: 60_000,
  },
  /**
   * Controls the size of budget shares and chunks, which are lost if their holder dies. Also bounds the saved
   * accounting state.
   */
  budgets: {
    /** The share size for a sidecar or cluster with low usage, in calls. Including slack, this is five calls. */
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
     * A share that covers at least `manyCalls` calls is topped up at most once per `topUpMs`. It is topped up sooner if
     * it falls below `topUpBelow` times its target.
     */
    manyCalls: 64,
    topUpMs: 30_000,
    topUpBelow: 2 / 3,
    /**
     * Maximum number of share snapshots saved with a budget: `maxMarks` in a regular write, and `maxFinalMarks` in an
     * owner's final write. A budget with more shares is saved without snapshots. If its owner then crashes, and a sidecar
     * shuts down before the next owner starts, the write-off can include what that sidecar really spent.
     */
    maxMarks: 128,
    maxFinalMarks: 16_384,
  },
  /** The sizes of leased margins, as fractions of what a budget has left. A lost sidecar's margin stays set aside. */
  margins: {
    /** A sidecar gets no margin if that of its typical call is larger than this. */
    maxCallFraction: 0.1,
    /** The largest margin of one sidecar. */
    maxFraction: 0.2,
    /** This much is left for top-ups of shares, and for calls that reserve at the owner. */
    keptFraction: 1 / 16,
    /** A sidecar gets more than the margin of one call only while this much stays spare. */
    plentyFraction: 0.5,
    /** It then gets this multiple of its peak, and at least its equal part of `idleFraction`, for bursts in an outage. */
    headroom: 2,
    idleFraction: 0.05,
  },
  recall: {
    /** The maximum time that a call waits for recalled units. */
    waitMs: 120,
    /**
     * Like `waitMs`, for slow limits, where a denial would last hours. After this time, a call that can be queued waits
     * for no further recall.
     */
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
    /** The total leased to all sidecars in one round is capped at what the bucket refills in this time. */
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
     * While the bucket is full, waits are halved roughly once per this interval. Shrinking them faster would make
     * sidecars report in waves.
     */
    scalingMs: 1_100,
    minScale: 0.01,
  },
  parties: {
    /** How long the usage of parties is cached, plus a small increment per sidecar. */
    cacheMs: 20,
    /**
     * A sidecar counts as busy unless its usage is this many standard deviations below the usage of the busy sidecars
     * in its party.
     */
    deviations: 3,
    /**
     * The exponent applied to a party's usage relative to the top party. With this value, 5 % less usage counts as
     * about half. A lower exponent would not distinguish the parties enough.
     */
    steepness: 12,
    /** A party catches up faster if it waits less than this fraction of the usual time. */
    frequent: 0.25,
  },
  slots: {
    /**
     * The minimum share, in slots. A larger share is sized at twice the sidecar's peak concurrency, which bounds how
     * many slots a lost sidecar can block.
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
    /** The minimum time between two requests to the hub. */
    pauseMs: 100,
    /** How often all chunks are checked and the hub is polled. The hub can only recall a chunk in a reply. */
    checkMs: 1_000,
    /**
     * How often a shard without multi-cluster budgets contacts the hub. It must still do so, because a new hub waits
     * for every shard to report.
     */
    quietMs: 30_000,
    /**
     * A hub reply states how many units remain in the other clusters. That value is considered current for this long.
     */
    freshMs: 2_000,
    /** A chunk is returned after this long without a call. */
    unusedMs: 86_400_000,
  },
  hub: {
    /** How long a recall of a key stays active. It spans several `checkMs`, so that every cluster sees it. */
    recallMs: 3_000,
    /** If a cluster has been silent for this long, calls no longer wait for it to return units. */
    silentMs: 10_000,
    /**
     * After the hub rejects a chunk, the cluster waits this long before listing its chunks again, so that clocks or
     * policies can converge.
     */
    relistMs: 10_000,
  },
};

export type OwnerTuning = {
  readonly [Group in keyof typeof OWNER_TUNING]: Readonly<(typeof OWNER_TUNING)[Group]>;
};
