// Predicts when a budget will be used up at its recent rate of spending.

import { BoundedMap } from '../common/bounded-map.ts';
import type { Period } from '../common/calendar.ts';

/** The shortest time from which a trend is derived. */
export const TREND_MS = 15 * 60_000;

const SAMPLE_MS = 60_000;
const MAX_KEYS = 2_000;

type Sample = { readonly atMs: number; readonly used: number };
type PeriodSamples = { readonly startMs: number; readonly samples: Sample[] };

/** Keeps one usage sample a minute for each key. The start of a period is a sample too, with usage 0. */
export class UseTrend {
  readonly #samples = new BoundedMap<PeriodSamples>(MAX_KEYS);

  /**
   * Extrapolates from the newest sample that is 15 minutes old. Undefined without one, or if the budget is used up or
   * will last.
   */
  usedUpMs(id: string, now: Sample & { readonly quota: number }, period: Period): number | undefined {
    const samples = this.#samplesOf(id, period);
    const { atMs, used, quota } = now;
    if (atMs - (samples.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= SAMPLE_MS) samples.push({ atMs, used });
    while ((samples[1]?.atMs ?? atMs) <= atMs - TREND_MS) samples.shift();
    const [first = now] = samples;
    if (atMs - first.atMs < TREND_MS || used <= first.used || used >= quota) return undefined;
    const endMs = atMs + ((quota - used) * (atMs - first.atMs)) / (used - first.used);
    return endMs < period.endMs ? Math.ceil(endMs / SAMPLE_MS) * SAMPLE_MS : undefined;
  }

  #samplesOf(id: string, { startMs }: Period): Sample[] {
    const known = this.#samples.get(id);
    const first = Number.isFinite(startMs) ? [{ atMs: startMs, used: 0 }] : [];
    const kept = known?.startMs === startMs ? known : { startMs, samples: first };
    this.#samples.setNewest(id, kept);
    return kept.samples;
  }
}
