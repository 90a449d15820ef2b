// Measures how fast budgets are being spent, from samples of their usage. The process that keeps a budget samples it,
// whether or not anybody looks at the web UI.

import { type LimitEntry, type LimitsSource, selectMostUsed, toKeyView } from '../view/limit-view.ts';
import type { KeyStanding } from '../view/standing.ts';
import type { PageLimit, PageLimits } from './page-source.ts';

/** The interval between the samples of one key. */
export const SAMPLE_MS = 10_000;

const MINUTE_MS = 60_000;
const TREND_MS = 15 * MINUTE_MS;

type Sample = { readonly atMs: number; readonly spent: number };

/** Keeps 15 minutes of samples for the keys that a view shows, which bounds its memory. */
export class UseTrend {
  #samples = new Map<string, Sample[]>();
  /** For each rule of which the last read saw every key: since when every read has. */
  #completeSinceMs = new Map<string, number>();
  #lastReadMs = 0;

  /** The most used limits, each budget with its pace. Call it at least every `SAMPLE_MS`, with monotonic time. */
  read(source: LimitsSource, nowMs: number): PageLimits {
    const { entries, omittedKeys } = selectMostUsed(source);
    const kept = new Map<string, Sample[]>();
    const limits = entries.map((each): PageLimit => {
      const { rule, entry } = each;
      const view = { ...toKeyView(each), per: rule.per };
      if (entry?.budget === undefined) return view;
      const id = JSON.stringify([rule.id, entry.trust, entry.verifiedUser, entry.key]);
      const now = { atMs: nowMs, spent: spentOf(entry) };
      const samples = withSample(this.#samples.get(id) ?? this.#beforeFirstCall(each), now);
      kept.set(id, samples);
      return { ...view, stepsPerMinute: paceOf(samples, now, entry.standing.remaining) };
    });
    const complete = omittedKeys === 0 ? source.rules : [];
    this.#completeSinceMs = new Map(complete.map(({ id }) => [id, this.#completeSinceMs.get(id) ?? nowMs]));
    this.#samples = kept;
    this.#lastReadMs = nowMs;
    return { limits, omittedKeys };
  }

  /** A key that is new under a known rule had spent nothing. Of any other new key the past is unknown. */
  #beforeFirstCall({ rule }: LimitEntry): Sample[] {
    const sinceMs = this.#completeSinceMs.get(rule.id);
    if (sinceMs === undefined) return [];
    const times = [
      Math.max(sinceMs, this.#lastReadMs - TREND_MS),
      this.#lastReadMs - MINUTE_MS,
      this.#lastReadMs,
    ];
    return times.filter((atMs) => atMs >= sinceMs).map((atMs) => ({ atMs, spent: 0 }));
  }
}

/** Leaves out what open calls may refund: one large reservation is not a runaway. */
function spentOf({ standing: { rule, remaining, extra = 0 }, budget }: KeyStanding): number {
  return rule.shape.capacity + extra - remaining - (budget?.reserved ?? 0);
}

function withSample(before: readonly Sample[], now: Sample): Sample[] {
  // Usage falls when a period begins, or an estimate is corrected. The trend continues from the lower figure.
  const samples = before.map((each) => (each.spent > now.spent ? { ...each, spent: now.spent } : each));
  // Timers can fire a little early.
  if (now.atMs - (samples.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= 0.9 * SAMPLE_MS) samples.push(now);
  return since(samples, now.atMs - TREND_MS);
}

/** From the newest sample that is not after `fromMs`; all samples if none is that old. */
function since(samples: readonly Sample[], fromMs: number): Sample[] {
  const first = samples.findLastIndex(({ atMs }) => atMs <= fromMs);
  return samples.slice(Math.max(0, first));
}

/**
 * Steps per minute: those of the last 15 minutes, or those of the last minute if that is faster. A single burst in that
 * minute counts only if it would use up what is `left` within 15 minutes.
 */
function paceOf(samples: readonly Sample[], now: Sample, left: number): number {
  const paceSince = ([first = now]: readonly Sample[]): number =>
    ((now.spent - first.spent) * MINUTE_MS) / Math.max(MINUTE_MS, now.atMs - first.atMs);
  const minute = [...since(samples, now.atMs - MINUTE_MS), now];
  const rises = minute.filter(({ spent }, at) => spent > (minute[at - 1]?.spent ?? spent)).length;
  const recent = paceSince(minute);
  const counts = rises > 1 || recent * (TREND_MS / MINUTE_MS) >= left;
  return Math.max(paceSince(samples), counts ? recent : 0);
}
