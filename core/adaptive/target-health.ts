// The health of one target under one limit: how many calls were sent, served, slow and failed since the last step.

import type { AdaptiveTarget } from '../policy/policy.ts';
import type { TargetSample } from './pace.ts';

/** A call in flight. `kind` is its model or tool. */
export type SentCall = { readonly kind: string; readonly sentMs: number };

const DEFAULT_ERROR_PERCENT = 5;

/**
 * A step lasts at least LEAST_STEP_MS. It ends when the target is found unhealthy, after STEP_CALLS evaluated calls, or
 * after LONGEST_STEP_MS.
 */
const LEAST_STEP_MS = 400;
const STEP_CALLS = 6;
const LONGEST_STEP_MS = 5_000;

/**
 * Calls are assumed to be queueing at the target if the mean latency exceeds the baseline by this factor, after
 * allowing for random variation.
 */
const QUEUEING_FACTOR = 1.07;

/**
 * Maximum number of models and tools for which a baseline latency is learned. The cap is needed because clients supply
 * their names.
 */
const MAX_KINDS = 64;

/**
 * Maximum number of calls awaiting evaluation. When it is exceeded, the oldest call is dropped. The cap is needed
 * because a latency objective may be hours long.
 */
const MAX_UNJUDGED = 10_000;

/**
 * If a target's latency stays within STEADY_FACTOR for long enough, the target is considered to have become slower
 * rather than overloaded. That period must last at least STEADY_MS and at least as long as STEADY_RESPONSES responses
 * take.
 */
const STEADY_FACTOR = 1.5;
const STEADY_MS = 5_000;
const STEADY_RESPONSES = 4;

/**
 * The latencies of one model or tool. `unjudged` contains the calls awaiting evaluation, and the latency of each one
 * that has been served. Calls are kept in send order, because response order would group the slow calls of a burst
 * together.
 */
type KindLatencies = { readonly usual: UsualLatency; readonly unjudged: Map<SentCall, number | undefined> };

function createCounts(sinceMs: number, mostOpen: number) {
  return {
    sinceMs,
    mostOpen,
    sent: 0,
    served: 0,
    judged: 0,
    slow: 0,
    failed: 0,
    timed: 0,
    latencyMs: 0,
    slowness: 0,
    usualMs: 0,
    spreadMs: 0,
  };
}

/** Measures the health of one target. Times are integer monotonic milliseconds. */
export class TargetHealth {
  target: AdaptiveTarget;
  /**
   * True while the limit is reduced, or while this sidecar waits for others to back off. The latency baseline is not
   * updated during this time.
   */
  isUnusual = false;
  readonly #kinds = new Map<string, KindLatencies>();
  readonly #slow = new Evidence();
  readonly #failed = new Evidence();
  #counts: ReturnType<typeof createCounts>;
  #open = 0;
  /** When the target was last found unhealthy. Calls sent before then do not reflect the new pace. */
  #troubledAtMs = Number.NEGATIVE_INFINITY;
  #isTroubled = false;
  #steady: { readonly sinceMs: number; readonly latencyMs: number } | undefined;

  constructor(target: AdaptiveTarget, nowMs: number) {
    this.target = target;
    this.#counts = createCounts(nowMs, 0);
  }

  /** Records that a call is sent. */
  sent(nowMs: number): void {
    const counts = this.#counts;
    // Exclude idle time, which would understate the rate of a burst.
    if (counts.mostOpen === 0 && !this.isUnusual) counts.sinceMs = nowMs;
    counts.sent += 1;
    counts.mostOpen = Math.max(counts.mostOpen, ++this.#open);
  }

  /** Includes this call in the latency measurement. */
  time(call: SentCall): void {
    const key = this.#keyOf(call);
    if (!this.#kinds.has(key) && this.#kinds.size < MAX_KINDS)
      this.#kinds.set(key, { usual: new UsualLatency(), unjudged: new Map() });
    const kind = this.#kinds.get(key);
    if (kind !== undefined && this.#slowMsOf(kind) < Number.POSITIVE_INFINITY)
      kind.unjudged.set(call, undefined);
  }

  /** Records that the target has served a call. `isTimed`: whether its latency is measured. */
  served(call: SentCall, isTimed: boolean, nowMs: number): void {
    const counts = this.#counts;
    counts.served += 1;
    if (this.#isNew(call)) {
      counts.judged += 1;
      this.#failed.add(false, this.#errorShare, this.#open - 1);
    }
    const kind = this.#kinds.get(this.#keyOf(call));
    if (!isTimed) kind?.unjudged.delete(call);
    if (kind === undefined || !isTimed) return;
    const latencyMs = nowMs - call.sentMs;
    if (kind.unjudged.has(call)) kind.unjudged.set(call, latencyMs);
    kind.usual.add(latencyMs, !this.isUnusual && !this.#slow.isCertain, nowMs);
    counts.timed += 1;
    counts.latencyMs += latencyMs;
    counts.usualMs += kind.usual.meanMs;
    counts.spreadMs += kind.usual.spreadMs;
    counts.slowness += latencyMs / this.#slowMsOf(kind);
  }

  failed(call: SentCall): void {
    if (!this.#isNew(call)) return;
    this.#counts.judged += 1;
    this.#counts.failed += 1;
    // Count the other open calls as pending, because failures often arrive sooner than successes.
    this.#failed.add(true, this.#errorShare, this.#open - 1);
  }

  /** Records that a call has ended, with any result. */
  ended(call: SentCall): void {
    this.#open -= 1;
    const unjudged = this.#kinds.get(this.#keyOf(call))?.unjudged;
    if (unjudged?.get(call) === undefined) unjudged?.delete(call);
  }

  /**
   * Returns the measurements since the last step, or undefined if the next step is not due yet. If `isAtOnce` is true,
   * it measures concurrency instead of rate.
   */
  step(isAtOnce: boolean, nowMs: number): Omit<TargetSample, 'room'> | undefined {
    for (const kind of this.#kinds.values()) this.#judgeLatencies(kind, nowMs);
    const { sinceMs, mostOpen, sent, served, judged, timed, latencyMs, slowness, usualMs, spreadMs } =
      this.#counts;
    const ms = nowMs - sinceMs;
    const isCertain = this.#slow.isCertain || this.#failed.isCertain;
    if (ms < LEAST_STEP_MS || !(isCertain || judged >= STEP_CALLS || ms >= LONGEST_STEP_MS)) return undefined;
    const verdict = this.#verdict();
    this.#isTroubled = verdict !== 'well';
    if (verdict === 'slow' || verdict === 'failing') {
      this.#troubledAtMs = nowMs;
      this.#slow.clear();
      this.#failed.clear();
    }
    this.#counts = createCounts(nowMs, this.#open);
    return {
      ms,
      verdict,
      sent: isAtOnce ? mostOpen : (1_000 * sent) / ms,
      served: isAtOnce ? mostOpen : (1_000 * served) / ms,
      gradient: slowness === 0 ? Number(served > 0) : timed / slowness,
      isQueueing: latencyMs > QUEUEING_FACTOR * usualMs + spreadMs / Math.sqrt(timed),
      latencyMs: timed === 0 ? 0 : latencyMs / timed,
    };
  }

  /**
   * Adopts the current latency as the new baseline if reducing the load did not make the target faster. This applies
   * only to targets without a latency objective. Returns true if the baseline was replaced. Call it after each step.
   */
  acceptsLatency({ verdict, latencyMs }: Omit<TargetSample, 'room'>, nowMs: number): boolean {
    if (verdict === 'well' || verdict === 'failing' || this.target.latency !== undefined)
      this.#steady = undefined;
    else if (verdict === 'slow' && latencyMs > 0) {
      const steady = this.#steady;
      if (steady === undefined || Math.abs(Math.log(latencyMs / steady.latencyMs)) > Math.log(STEADY_FACTOR))
        this.#steady = { sinceMs: nowMs, latencyMs };
      else if (nowMs - steady.sinceMs >= Math.max(STEADY_MS, STEADY_RESPONSES * latencyMs)) {
        for (const { usual } of this.#kinds.values()) usual.accept();
        this.#steady = undefined;
        this.#isTroubled = false;
        return true;
      }
    }
    return false;
  }

  get #errorShare(): number {
    return (this.target.errorPercent ?? DEFAULT_ERROR_PERCENT) / 100;
  }

  get #slowShare(): number {
    return 1 - (this.target.latency?.percentile ?? USUAL_PERCENTILE) / 100;
  }

  /**
   * The target counts as recovered once it responds normally to calls that were sent after it was last found unhealthy.
   */
  #verdict(): TargetSample['verdict'] {
    if (this.#failed.isCertain) return 'failing';
    if (this.#slow.isCertain) return 'slow';
    if (!this.#isTroubled) return 'well';
    const { judged, slow, failed, mostOpen } = this.#counts;
    const isBad = slow > 2 * this.#slowShare * judged || failed > 2 * this.#errorShare * judged;
    return isBad || (judged === 0 && mostOpen > 0) ? 'unsure' : 'well';
  }

  /** A call counts as slow as soon as it has waited too long, because a target that hangs never responds. */
  #judgeLatencies(kind: KindLatencies, nowMs: number): void {
    for (const [call, latencyMs] of kind.unjudged) {
      const isSlow = (latencyMs ?? nowMs - call.sentMs) > this.#slowMsOf(kind);
      const isKnown = isSlow || latencyMs !== undefined;
      if (!isKnown && kind.unjudged.size <= MAX_UNJUDGED) return;
      kind.unjudged.delete(call);
      if (!isKnown || !this.#isNew(call)) continue;
      this.#counts.slow += Number(isSlow);
      this.#slow.add(isSlow, this.#slowShare);
    }
  }

  #isNew({ sentMs }: SentCall): boolean {
    return sentMs > this.#troubledAtMs;
  }

  /** With a latency objective, all models and tools share one key. */
  #keyOf({ kind }: SentCall): string {
    return this.target.latency === undefined ? kind : '';
  }

  #slowMsOf({ usual }: KindLatencies): number {
    return this.target.latency?.objectiveMs ?? usual.slowMs;
  }
}

/** Tolerance for random variation: this many calls plus this many standard deviations. */
const SPARE_CALLS = 3;
const DEVIATIONS = 3;

/**
 * Tests whether the excess of bad calls is statistically significant. It uses a cumulative sum, so it needs no window.
 * Five bad calls in a row are enough at any call rate, and a small excess is found if it lasts.
 */
export class Evidence {
  /**
   * The number of bad calls above the acceptable fraction, and the total number of calls. Both are counted from the
   * last time the excess was 0.
   */
  #excess = 0;
  #calls = 0;
  #isCertain = false;

  /** Whether the excess was statistically significant at any time since `clear`. */
  get isCertain(): boolean {
    return this.#isCertain;
  }

  /**
   * Adds one call. `share`: the acceptable fraction of bad calls, from 0 to 1. `pending`: open calls that may still
   * succeed.
   */
  add(isBad: boolean, share: number, pending = 0): void {
    this.#excess = Math.max(0, this.#excess + Number(isBad) - share);
    this.#calls = this.#excess === 0 ? 0 : this.#calls + 1;
    const byChance = SPARE_CALLS + DEVIATIONS * Math.sqrt(share * (1 - share) * (this.#calls + pending));
    if (this.#excess - share * pending > byChance) this.#isCertain = true;
  }

  clear(): void {
    this.#excess = 0;
    this.#calls = 0;
    this.#isCertain = false;
  }
}

/** The percentile that defines the usual latency. */
const USUAL_PERCENTILE = 95;

/** A response is slow if its latency exceeds the baseline both by this factor and by LEAST_DELAY_MS. */
const TOLERANCE = 1.5;
const LEAST_DELAY_MS = 50;

/** The percentile is computed over batches of this many responses. */
const BATCH = 50;
/** Minimum number of batches before a response can be classified as slow. */
const FIRST_BATCHES = 2;
/**
 * Fast responses arrive first and would bias the baseline. Batches are therefore ignored during a warm-up after the
 * first call. The warm-up lasts this many times the batch's percentile latency.
 */
const FIRST_LATENCIES = 4;
/** The time over which the baseline latency adapts. MOST_WEIGHT caps the weight of a single batch. */
const MEMORY_MS = 300_000;
const MOST_WEIGHT = 0.1;

/**
 * The learned baseline latency. Times are in milliseconds. If the target is already overloaded when the sidecar starts,
 * its slow responses become the baseline. Only a latency objective prevents that.
 */
export class UsualLatency {
  /** The latest latencies, as a ring buffer. */
  readonly #recent: number[] = [];
  #responses = 0;
  #batches = 0;
  #firstAtMs = Number.POSITIVE_INFINITY;
  #learnedAtMs = 0;
  #usualMs = 0;
  #meanMs = 0;

  /** The threshold for a slow response, or Infinity if there are too few samples. */
  get slowMs(): number {
    if (this.#batches < FIRST_BATCHES) return Number.POSITIVE_INFINITY;
    return Math.max(TOLERANCE * this.#usualMs, this.#usualMs + LEAST_DELAY_MS);
  }

  /** The mean baseline latency, or Infinity if there are too few samples. */
  get meanMs(): number {
    return this.#batches < FIRST_BATCHES ? Number.POSITIVE_INFINITY : this.#meanMs;
  }

  /** The difference between the percentile and the mean. */
  get spreadMs(): number {
    return Math.max(0, this.#usualMs - this.#meanMs);
  }

  /** Records one response. `isUsual`: the target is not known to be unhealthy. */
  add(latencyMs: number, isUsual: boolean, nowMs: number): void {
    this.#firstAtMs = Math.min(this.#firstAtMs, nowMs - latencyMs);
    this.#recent[this.#responses++ % BATCH] = latencyMs;
    if (this.#responses % BATCH !== 0) return;
    const percentileMs = percentileOf(this.#recent);
    if (isUsual && nowMs - this.#firstAtMs >= FIRST_LATENCIES * percentileMs) {
      const byAge = Math.min(MOST_WEIGHT, (nowMs - this.#learnedAtMs) / MEMORY_MS);
      this.#batches += 1;
      const weight = this.#batches * MOST_WEIGHT <= 1 ? 1 / this.#batches : byAge;
      this.#usualMs += weight * (percentileMs - this.#usualMs);
      this.#meanMs += weight * (meanOf(this.#recent) - this.#meanMs);
    }
    this.#learnedAtMs = nowMs;
  }

  /**
   * Adopts the latest latencies as the new baseline. Used when reducing the load has not lowered the target's latency.
   */
  accept(): void {
    this.#usualMs = Math.max(this.#usualMs, percentileOf(this.#recent));
    this.#meanMs = Math.max(this.#meanMs, meanOf(this.#recent));
    this.#batches = Math.min(this.#batches, FIRST_BATCHES);
  }
}

function meanOf(latencies: readonly number[]): number {
  return latencies.reduce((sum, ms) => sum + ms, 0) / Math.max(1, latencies.length);
}

function percentileOf(latencies: readonly number[]): number {
  const at = Math.ceil((latencies.length * USUAL_PERCENTILE) / 100) - 1;
  return latencies.toSorted((a, b) => a - b)[at] ?? 0;
}
