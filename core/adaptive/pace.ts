// How many calls a target in trouble gets: a second, or at once.
//
// A target that is overrun answers as many calls as it can take. So the pace falls to that number at once, and below it by the gradient
// of latency until its queue is gone. Then the pace goes back to that number, and grows the faster the longer all is well.

/** Why a pace fell: answers were slow, calls failed, or the provider said that little is left of its limit. */
export const TROUBLES = ['slow', 'failing', 'ceiling'] as const;
export type Trouble = (typeof TROUBLES)[number];

/** What was seen of a target since the last step. `sent` and `served` are calls a second, or the most that were open at once. */
export type Seen = {
  readonly ms: number;
  readonly sent: number;
  readonly served: number;
  /** `unsure`: too few calls have ended to tell whether a trouble is over. */
  readonly verdict: 'well' | 'unsure' | 'slow' | 'failing';
  /** The acceptable latency over that of the answers. */
  readonly gradient: number;
  /** Answers take longer than they usually do. */
  readonly isQueueing: boolean;
  /** How long an answer took. */
  readonly latencyMs: number;
  /** See `ProviderRoom.take`. */
  readonly room: number;
};

/** What bounds a pace. */
export type PaceBounds = {
  readonly isAtOnce: boolean;
  /** The limit as it is written, in calls. */
  readonly written: number;
  /** Whose calls `written` is for: all that are seen here, each key among them, or those of other sidecars too. */
  readonly scope: 'these' | 'key' | 'shared';
  readonly minPercent: number;
  /** Above 1 where the calls of other sidecars matter more: a step in trouble is taken so many times, and leaves up to so many times less. */
  readonly depth: number;
};

/** Of what was served, a step in trouble leaves between these shares. */
const LEAST_GRADIENT = 0.3;
const MOST_GRADIENT = 0.9;
/** One step leaves at least this share of what was sent: a moment without answers says little. */
const LEAST_LEFT = 0.2;
/** Whatever the floor is: only calls find out that a target is well again. */
const LEAST_PER_S = 0.1;
/** After trouble a rate goes on with this share of what was served meanwhile. */
const RESUMED = 0.95;
/** Growth in a round: at first, more with each round, and at most. A round is a second, or the time of an answer. */
const FIRST_GROWTH = 0.005;
const MORE_GROWTH = 0.015;
const MOST_GROWTH = 0.25;
/** A queue shows late: the growth of so many rounds is taken back then. */
const LATE_ROUNDS = 2;
/** After so long without trouble, answers that take longer than they used to are no sign of a queue: the target has changed. */
const LONGEST_QUEUE_MS = 120_000;
/** A pace near nothing grows as one of this share of the use before would. */
const LEAST_BASE = 0.25;
/** A pace binds while this share of it is used. */
const BINDING = 0.9;
/** A pace of so many times the use binds nobody. */
const AMPLE = 2;

export class Pace {
  #calls: number | undefined;
  #trouble: Trouble = 'slow';
  /** The use when the trouble began. */
  #before = 0;
  #lastSent = 0;
  #wellRounds = 0;
  /** For how long there has been a pace, and no trouble. */
  #wellMs = 0;
  /** Of the steps of a trouble that is not over; the first counts for nothing once there is another. */
  #served:
    | { readonly calls: number; readonly ms: number; readonly steps: number; readonly kept: number }
    | undefined;

  /** Calls a second, or at once; undefined while only the written limit holds. */
  get calls(): number | undefined {
    return this.#calls;
  }

  /** Why it fell last. */
  get trouble(): Trouble {
    return this.#trouble;
  }

  /** What counts as all: the written limit, or where that is not about just these calls, their use before the trouble. */
  wholeOf({ scope, written }: PaceBounds): number {
    if (scope === 'these') return written;
    return scope === 'key' ? Math.max(written, this.#before) : this.#before;
  }

  step(seen: Seen, bounds: PaceBounds): void {
    if (this.#calls === undefined) this.#before = Math.max(seen.sent, this.#lastSent);
    this.#lastSent = seen.sent;
    if (seen.verdict === 'slow' || seen.verdict === 'failing') this.#shrink(seen, seen.verdict, bounds);
    else if (seen.verdict === 'well') this.#grow(seen, bounds);
    this.#keepBelowCeiling(seen);
    if (this.#calls === undefined) return;
    const least = bounds.isAtOnce ? 1 : LEAST_PER_S;
    this.#calls = Math.max(this.#calls, least, (this.wholeOf(bounds) * bounds.minPercent) / 100);
    // Calls that are held would leave all at once, with the burst of the written limit.
    const isWhole =
      this.#calls >= this.#mostOf(bounds) && (bounds.isAtOnce || seen.sent < BINDING * this.#calls);
    const isAmple = seen.verdict === 'well' && this.#calls >= AMPLE * Math.max(this.#before, seen.sent);
    if (isWhole || isAmple) this.lift();
  }

  /** Only the written limit holds again. */
  lift(): void {
    this.#calls = undefined;
    this.#served = undefined;
  }

  /** From here on the written limit allows no more. */
  #mostOf({ scope, written }: PaceBounds): number {
    return scope === 'key' ? Number.POSITIVE_INFINITY : Math.max(written, this.#before);
  }

  #shrink({ ms, sent, served, gradient }: Seen, trouble: Trouble, { isAtOnce, depth }: PaceBounds): void {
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

  #grow(seen: Seen, bounds: PaceBounds): void {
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
    // Of what was served in the trouble, some was taken from those who matter more.
    const resumed = RESUMED * Math.sqrt(served?.kept ?? 1);
    if (served !== undefined) this.#calls = Math.max(this.#calls, (resumed * served.calls) / served.ms);
    else this.#calls += growth * Math.max(this.#calls, LEAST_BASE * this.#before);
  }

  #keepBelowCeiling({ sent, room }: Seen): void {
    if (room >= (this.#calls === undefined ? 1 : AMPLE)) return;
    const ceiling = sent * Math.max(LEAST_GRADIENT, room);
    if (this.#calls !== undefined && this.#calls <= ceiling) return;
    this.#calls = ceiling;
    this.#trouble = 'ceiling';
  }
}
