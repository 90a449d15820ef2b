// The pace of an unhealthy target: the call rate or concurrency that is allowed to it.
//
// An overloaded target runs at its maximum throughput. The pace therefore drops to that throughput immediately, and
// then further, by the latency gradient, until the target's queue has drained. It then returns to that throughput, and
// grows faster the longer the target stays healthy.

/**
 * Why a pace was reduced: responses were slow, calls failed, or the provider reported that its quota is nearly
 * exhausted.
 */
export const TROUBLES = ['slow', 'failing', 'ceiling'] as const;
export type Trouble = (typeof TROUBLES)[number];

/**
 * Measurements of a target since the last step. `sent` and `served` are either rates in calls per second or peak
 * concurrency.
 */
export type TargetSample = {
  readonly ms: number;
  readonly sent: number;
  readonly served: number;
  /** `unsure`: too few calls have ended to know whether the target has recovered. */
  readonly verdict: 'well' | 'unsure' | 'slow' | 'failing';
  /** The acceptable latency divided by the measured latency. */
  readonly gradient: number;
  /** Whether responses are slower than usual. */
  readonly isQueueing: boolean;
  /** The mean latency of the responses. */
  readonly latencyMs: number;
  /** The factor by which usage may grow within the provider's quota. See `ProviderHeadroom.consumeHeadroom`. */
  readonly room: number;
};

/** The constraints on a pace. */
export type PaceBounds = {
  readonly isAtOnce: boolean;
  /** The configured limit, in calls. */
  readonly written: number;
  /**
   * What the configured limit covers: all calls of this process (`these`), each key separately (`key`), or the calls of
   * other sidecars too (`shared`).
   */
  readonly scope: 'these' | 'key' | 'shared';
  readonly minPercent: number;
  /**
   * The backoff multiplier. It is above 1 if other sidecars have a higher priority. Each reduction is applied this many
   * times. Together, the repeated reductions divide the pace by no more than this value.
   */
  readonly depth: number;
};

/** One reduction sets the pace to a fraction of the measured throughput. These are the bounds of that fraction. */
const LEAST_GRADIENT = 0.3;
const MOST_GRADIENT = 0.9;
/**
 * One reduction never lowers the pace below this fraction of the sent calls, because a brief gap in responses is weak
 * evidence of overload.
 */
const LEAST_LEFT = 0.2;
/**
 * The minimum rate, regardless of `minPercent`. Some calls must get through to detect that the target has recovered.
 */
const LEAST_PER_S = 0.1;
/** After an overload, a rate resumes at this fraction of the throughput measured during the overload. */
const RESUMED = 0.95;
/**
 * How much the pace grows per round: the initial growth, its increase with each round, and the maximum growth. A round
 * lasts one second or one response latency, whichever is longer.
 */
const FIRST_GROWTH = 0.005;
const MORE_GROWTH = 0.015;
const MOST_GROWTH = 0.25;
/** Queueing is detected with a delay, so this many rounds of growth are reverted on detection. */
const LATE_ROUNDS = 2;
/** After this long without overload, higher latency is attributed to a change in the target, not to queueing. */
const LONGEST_QUEUE_MS = 120_000;
/** Growth is computed from at least this fraction of the pre-overload usage, even if the pace is lower. */
const LEAST_BASE = 0.25;
/** The pace is considered binding while at least this fraction of it is used. */
const BINDING = 0.9;
/** Once the pace is this many times higher than actual usage, it no longer restricts calls. */
const AMPLE = 2;

export class Pace {
  #calls: number | undefined;
  #trouble: Trouble = 'slow';
  /** The usage when the target became unhealthy. */
  #before = 0;
  #lastSent = 0;
  #wellRounds = 0;
  /** How long the target has been healthy while paced. */
  #wellMs = 0;
  /**
   * Totals accumulated during the current overload. The first step's sample is discarded as soon as a second one is
   * available.
   */
  #served:
    | { readonly calls: number; readonly ms: number; readonly steps: number; readonly kept: number }
    | undefined;

  /**
   * The current pace, in calls per second or concurrent calls. It is undefined while only the configured limit applies.
   */
  get calls(): number | undefined {
    return this.#calls;
  }

  /** The reason for the last pace reduction. */
  get trouble(): Trouble {
    return this.#trouble;
  }

  /**
   * Returns the pace that counts as 100 %. This is the configured limit if that limit covers exactly the paced calls.
   * Otherwise it is derived from the usage before the overload.
   */
  fullPaceOf({ scope, written }: PaceBounds): number {
    if (scope === 'these') return written;
    return scope === 'key' ? Math.max(written, this.#before) : this.#before;
  }

  step(seen: TargetSample, bounds: PaceBounds): void {
    if (this.#calls === undefined) this.#before = Math.max(seen.sent, this.#lastSent);
    this.#lastSent = seen.sent;
    if (seen.verdict === 'slow' || seen.verdict === 'failing') this.#shrink(seen, seen.verdict, bounds);
    else if (seen.verdict === 'well') this.#grow(seen, bounds);
    this.#keepBelowCeiling(seen);
    if (this.#calls === undefined) return;
    const least = bounds.isAtOnce ? 1 : LEAST_PER_S;
    this.#calls = Math.max(this.#calls, least, (this.fullPaceOf(bounds) * bounds.minPercent) / 100);
    // Do not lift the pace while it is binding, or all held calls would start simultaneously using the configured
    // limit's burst.
    const isWhole =
      this.#calls >= this.#mostOf(bounds) && (bounds.isAtOnce || seen.sent < BINDING * this.#calls);
    const isAmple = seen.verdict === 'well' && this.#calls >= AMPLE * Math.max(this.#before, seen.sent);
    if (isWhole || isAmple) this.lift();
  }

  /** Removes the pace, so that only the configured limit applies. */
  lift(): void {
    this.#calls = undefined;
    this.#served = undefined;
  }

  /** Returns the highest useful pace. Above it, the configured limit is the stricter constraint. */
  #mostOf({ scope, written }: PaceBounds): number {
    return scope === 'key' ? Number.POSITIVE_INFINITY : Math.max(written, this.#before);
  }

  #shrink(
    { ms, sent, served, gradient }: TargetSample,
    trouble: Trouble,
    { isAtOnce, depth }: PaceBounds,
  ): void {
    const left = Math.max(LEAST_GRADIENT, Math.min(MOST_GRADIENT, gradient, sent > 0 ? served / sent : 1));
    const present = this.#calls ?? Number.POSITIVE_INFINITY;
    const kept = Math.max(1 / depth, left ** (depth - 1));
    this.#calls =
      kept *
      Math.max(
        Math.min(left * (isAtOnce ? Math.min(served, present) : served), present),
        LEAST_LEFT * Math.min(sent, present),
      );
    this.#trouble = trouble;
    this.#wellRounds = 0;
    this.#wellMs = 0;
    if (isAtOnce) return;
    const { steps = 0 } = this.#served ?? {};
    const earlier = steps > 1 ? this.#served : undefined;
    this.#served = {
      calls: (earlier?.calls ?? 0) + served * ms,
      ms: (earlier?.ms ?? 0) + ms,
      steps: steps + 1,
      kept: Math.min(kept, this.#served?.kept ?? 1),
    };
  }

  #grow(seen: TargetSample, bounds: PaceBounds): void {
    const { ms, latencyMs } = seen;
    this.#wellMs = this.#calls === undefined ? 0 : this.#wellMs + ms;
    const isQueueing = seen.isQueueing && this.#wellMs < LONGEST_QUEUE_MS;
    const rounds = ms / Math.max(1_000, latencyMs);
    const hurry = Math.min(MOST_GROWTH, MORE_GROWTH * this.#wellRounds);
    const isWhole = (this.#calls ?? 0) >= this.#mostOf(bounds);
    this.#wellRounds = isQueueing || isWhole ? 0 : this.#wellRounds + rounds;
    const served = this.#served;
    this.#served = undefined;
    if (this.#calls === undefined) return;
    const growth = rounds * FIRST_GROWTH + (isQueueing ? -LATE_ROUNDS : rounds * Number(!isWhole)) * hurry;
    // Some of the calls that were served during the overload took capacity from sidecars with a higher priority.
    const resumed = RESUMED * Math.sqrt(served?.kept ?? 1);
    if (served !== undefined) this.#calls = Math.max(this.#calls, (resumed * served.calls) / served.ms);
    else this.#calls += growth * Math.max(this.#calls, LEAST_BASE * this.#before);
  }

  #keepBelowCeiling({ sent, room }: TargetSample): void {
    if (room >= (this.#calls === undefined ? 1 : AMPLE)) return;
    const ceiling = sent * Math.max(LEAST_GRADIENT, room);
    if (this.#calls !== undefined && this.#calls <= ceiling) return;
    this.#calls = ceiling;
    this.#trouble = 'ceiling';
  }
}
