// Measures how fast budgets are being spent, from samples of their usage. The process that manages a budget samples it
// continuously, even if the web UI is not open.

import { MINUTE_MS } from '../common/time-units.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { KeyStatus } from '../view/limit-status.ts';
import { type KeySelection, type LimitsSource, selectMostUsed, toKeyView } from '../view/limit-view.ts';
import type { PageLimit, PageLimits } from './page-source.ts';

/** The interval between the samples of one key. */
export const SAMPLE_MS = 10_000;

const TREND_MS = 15 * MINUTE_MS;

type Sample = { readonly atMs: number; readonly spent: number };

/** Keeps 15 minutes of samples for the most used keys, which bounds its memory. Times are monotonic. */
export class UsageTrend {
  #samples = new Map<string, Sample[]>();
  /**
   * For each rule, the time since which every sample has included all of the rule's keys. A rule has no entry if the
   * last sample omitted any of its keys.
   */
  #completeSinceMs = new Map<string, number>();
  #sampledMs = 0;

  /** Records the most used keys of these budgets. Call it every `SAMPLE_MS`. */
  sample(budgets: readonly LimitRule[], { entries, omittedKeys }: KeySelection, nowMs: number): void {
    const kept = new Map<string, Sample[]>();
    for (const { rule, entry } of entries)
      if (entry?.budget !== undefined)
        kept.set(idOf(rule, entry), this.#samplesWith({ atMs: nowMs, spent: spentOf(entry) }, rule, entry));
    const complete = omittedKeys === 0 ? budgets : [];
    this.#completeSinceMs = new Map(complete.map(({ id }) => [id, this.#completeSinceMs.get(id) ?? nowMs]));
    this.#samples = kept;
    this.#sampledMs = nowMs;
  }

  /** Returns the most used limits, with the spending rate of each budget. */
  read(source: LimitsSource, nowMs: number): PageLimits {
    const { entries, omittedKeys } = selectMostUsed(source);
    const limits = entries.map((each): PageLimit => {
      const { rule, entry } = each;
      const view = toKeyView(each);
      // The rule may have been added after the last sample. As long as it has no key, nothing has been spent under it.
      if (entry === undefined) this.#completeSinceMs.getOrInsert(rule.id, nowMs);
      if (entry?.budget === undefined) return view;
      const now = { atMs: nowMs, spent: spentOf(entry) };
      const samples = this.#samplesWith(now, rule, entry);
      return { ...view, stepsPerMinute: paceOf(samples, now, entry.status.remaining) };
    });
    return { limits, omittedKeys };
  }

  #samplesWith(now: Sample, rule: LimitRule, entry: KeyStatus): Sample[] {
    return withSample(this.#samples.get(idOf(rule, entry)) ?? this.#beforeFirstCall(rule, entry), now);
  }

  /**
   * Returns the assumed history of a new key. If its rule was already being sampled, the key is assumed to have had
   * zero usage. That does not apply if the key inherited usage from another process, the shard's previous owner or
   * other clusters. In all other cases the history is unknown.
   */
  #beforeFirstCall(rule: LimitRule, { budget }: KeyStatus): Sample[] {
    const sinceMs = this.#completeSinceMs.get(rule.id);
    if (sinceMs === undefined || budget?.isResumed || rule.spansClusters) return [];
    const times = [
      Math.max(sinceMs, this.#sampledMs - TREND_MS),
      this.#sampledMs - MINUTE_MS,
      this.#sampledMs,
    ];
    return times.filter((atMs) => atMs >= sinceMs).map((atMs) => ({ atMs, spent: 0 }));
  }
}

function idOf(rule: LimitRule, { trust, verifiedUser, key }: KeyStatus): string {
  return JSON.stringify([rule.id, trust, verifiedUser, key]);
}

/** The spent amount, excluding refundable reservations, so that one large reservation does not look like a runaway. */
function spentOf({ status: { rule, remaining, extra = 0 }, budget }: KeyStatus): number {
  return rule.shape.capacity + extra - remaining - (budget?.reserved ?? 0);
}

function withSample(before: readonly Sample[], now: Sample): Sample[] {
  // Usage falls when a period begins, or an estimate is corrected. The trend continues from the lower figure.
  const samples = before.map((each) => (each.spent > now.spent ? { ...each, spent: now.spent } : each));
  // Timers can fire a little early.
  if (now.atMs - (samples.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= 0.9 * SAMPLE_MS) samples.push(now);
  return since(samples, now.atMs - TREND_MS);
}

/** Drops the samples that precede the last one taken at or before `fromMs`. Returns all samples if none is that old. */
function since(samples: readonly Sample[], fromMs: number): Sample[] {
  const first = samples.findLastIndex(({ atMs }) => atMs <= fromMs);
  return samples.slice(Math.max(0, first));
}

/**
 * The spending rate per minute, over the last 15 minutes or the last minute, whichever is higher. A single burst in the
 * last minute counts only if it would exhaust the `left` amount within 15 minutes.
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
