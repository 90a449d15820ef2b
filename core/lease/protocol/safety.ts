// The constants that guarantee that a shared limit is never exceeded. Owners and sidecars of all versions rely on each
// other's values, so changing one changes the protocol. Constants that only affect speed, fairness or utilization are
// in owner/tuning.ts and sidecar/tuning.ts. Times are integer monotonic milliseconds.

// ---- Clocks. Each end measures a timeout with its own clock. A grant must expire later at the owner. ----

/**
 * The maximum relative drift between two clocks, assuming 0.1 % for each. A crystal oscillator drifts by a tenth of
 * that, and NTP slews by half of it.
 */
const CLOCK_DRIFT = 2e-3;

/**
 * A margin for the rounding of both clocks, and for the delay between a sidecar checking a timeout and making the call.
 */
const CLOCK_MARGIN_MS = 50;

/**
 * Converts a sidecar's timeout to the equivalent timeout at the owner. The sidecar starts timing when it sends a
 * report. The owner starts later, when it receives the report.
 */
export function atOwnerMs(ms: number): number {
  return Math.ceil(ms * (1 + CLOCK_DRIFT)) + CLOCK_MARGIN_MS;
}

// ---- Grants ----

/**
 * The lifetime of a grant. It counts from when the sidecar sent a report: the newest one that the owner had received
 * when it made the grant.
 */
export const GRANT_MS = 1_000;

/** A sidecar may still use a grant this long after the owner sent it. So a new owner waits this long. */
export const GRANT_MEMORY_MS = atOwnerMs(GRANT_MS);

/** A new owner waits this long for sidecars to report their running calls, unless `failureMode` is `Closed`. */
export const REPORT_TIMEOUT_MS = atOwnerMs(10_000);

// ---- Fallback allowances. The owner must set one aside before its sidecar starts to use it. ----

/**
 * A rate is split into two halves for fallback allowances. The equal allowances add up to at most one half, and each
 * key's usage-based allowances to at most the other, so together they never exceed the rate. A new owner assumes that
 * missing sidecars have at most the unreported remainder of each half.
 */
export const HALF_OF_RATE = 0.5;

/** The tolerance for floating-point sums of allowances. */
export const ROUNDING = 1e-9;

/**
 * A reply is valid for the bucket's fill time, clamped to [MIN_VALIDITY_MS, MAX_VALIDITY_MS], or for IDLE_VALIDITY_MS
 * if the sidecar is idle or the reply is about a budget of many sidecars. The sidecar uses its allowance only after the
 * reply expires. The minimum leaves room for the detection delays below.
 */
export const MIN_VALIDITY_MS = 1_500;
export const MAX_VALIDITY_MS = 10_000;
export const IDLE_VALIDITY_MS = 30_000;

/**
 * The owner considers a sidecar disconnected after this fraction of a reply's validity, which is at least 300 ms before
 * the reply expires.
 */
export const DISCONNECTED_AFTER = 0.8;

/**
 * How often the owner checks for disconnected sidecars. It also groups disconnection times into intervals of this
 * length. The two resulting delays, plus clock drift, must fit into the 300 ms margin of DISCONNECTED_AFTER.
 */
export const DISCONNECTION_SWEEP_MS = 150;
export const DISCONNECTION_STEP_MS = 50;

/** A sidecar that is silent for this long is forgotten. So a new owner assumes that no outage lasts longer. */
export const LONGEST_OUTAGE_MS = 86_400_000;

/**
 * A dead sidecar's allowance is charged to every bucket of its limit. If more than this many buckets are tracked, the
 * charge to the remaining ones is not saved immediately. See design/lease-design.md#rare-exceptions.
 */
export const MAX_CHARGED_BUCKETS = 4_096;

// ---- Shares. A new owner, and a restore, assume that missing sidecars hold the most that these allow. ----

/** Sidecars together hold this fraction of the unspent units of a fast rate. */
export const LEASED_FRACTION = 0.9;

/**
 * A fraction of the burst. Sidecars can together lease at least this much of a fast rate, and at most this much of a
 * slow rate or a budget.
 */
export const SMALL_LEASED_FRACTION = 0.25;

/**
 * The total leased from a slow rate is capped at what it refills in this time, because a share is lost if its sidecar
 * dies.
 */
export const LEASED_REFILL_MS = 6 * 3_600_000;

/** A sidecar may hold this multiple of its target share. SLACK × LEASED_FRACTION must not exceed 1. */
export const SLACK = 1.1;

// ---- Budgets. If a connected sidecar dies, the owner takes back the part of its share that is certainly unspent. ----

/**
 * Limits unacknowledged spending. A connected sidecar spends at most this fraction of its share, or what it has
 * reported as `largest`, before the owner acknowledges the usage.
 */
export const UNREPORTED_FRACTION = 1 / 64;

/**
 * The fill time assumed for a budget. It must be long enough that budgets count as slow limits, so that their replies
 * are valid for at least MAX_VALIDITY_MS.
 */
export const BUDGET_FILL_MS = 360_000;

/**
 * Once its reply expires, a sidecar can spend its whole share without reporting. That happens at least 2 s after
 * it is considered disconnected; this margin is those 2 s minus clock drift.
 */
export const BUDGET_MARGIN_MS = 1_900;

/**
 * After a restore, the owner sets aside as much of a budget as sidecars could have leased, for at least this long.
 * Sidecars that started after the backup are unknown until they connect, and the kubelet may need 90 s to deliver a new
 * CA to them.
 */
export const RESTORE_MARGIN_MS = 120_000;
