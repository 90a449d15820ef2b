// Detects low and slow abuse: many subjects together call one tool or model far more in a day than usual, and no single
// subject explains it. Whole days are compared, so a daily rhythm cancels out.

import { type Call, UNKNOWN } from '../call/call.ts';
import { hashString, mix } from '../common/hash-string.ts';
import { RecentTable } from './recent-table.ts';

export const DAY_MS = 86_400_000;

/** Subjects (users or agents) are hashed into 2 ** CELL_BITS cells for counting. */
const CELL_BITS = 6;

/**
 * How many of the busiest cells are excluded from today's count, and from the baseline. As a result, two subjects that
 * become heavy users do not inflate today's count. Likewise, two subjects that were always heavy users do not hide
 * growth among the others.
 */
export const HEAVY_TODAY = 4;
const HEAVY_USUALLY = 2;

/** The learning period. Any four consecutive days include a full working day. */
const LEARNING_DAYS = 4;
const WEEK_DAYS = 7;

/**
 * A day is anomalous once its calls reach UNUSUAL times the baseline plus MARGIN_CALLS. The margin allows for the
 * variance of small counts.
 */
const UNUSUAL = 1.5;
const MARGIN_CALLS = 100;

/**
 * The baseline moves towards the week's busiest day by at most these factors per day. Otherwise it would absorb gradual
 * abuse.
 */
const RISE = 1.02;
const FALL = 0.95;

/** At least this many tools and models are remembered, and at most twice as many. */
export const MAX_TARGETS = 1_024;

/**
 * Daily call counts, excluding the heaviest users and agents. `calls` is today's count so far, and `usualCalls` is the
 * count on an earlier busy day.
 */
export type Creep = { readonly calls: number; readonly usualCalls: number };

/**
 * Counts the daily calls to one tool or model. Each day starts at the time of day of the first call. Days without calls
 * are skipped.
 */
class DailyUsage {
  readonly #cells: number[] = Array(2 ** CELL_BITS).fill(0);
  #week: readonly number[] = [];
  #usual = 0;
  #endMs: number;
  /** The minimum number of further calls before today could be anomalous. Infinity during the learning period. */
  #callsToCheck = Number.POSITIVE_INFINITY;
  #isNotified = false;

  constructor(nowMs: number) {
    this.#endMs = nowMs + DAY_MS;
  }

  count(cell: number, nowMs: number): Creep | undefined {
    if (nowMs >= this.#endMs) this.#startDay(nowMs);
    this.#cells[cell] = (this.#cells[cell] as number) + 1;
    this.#callsToCheck -= 1;
    if (this.#callsToCheck > 0 || this.#isNotified) return undefined;
    const calls = this.#callsWithout(HEAVY_TODAY);
    // Always skip at least a few calls before the next check. Otherwise a heavy subject would trigger a check on every
    // call while the others stay just below the threshold.
    this.#callsToCheck = Math.max(this.#cells.length, this.#bound - calls);
    this.#isNotified = calls >= this.#bound;
    return this.#isNotified ? { calls, usualCalls: Math.round(this.#usual) } : undefined;
  }

  get #bound(): number {
    return UNUSUAL * this.#usual + MARGIN_CALLS;
  }

  #startDay(nowMs: number): void {
    const isAccepted = this.#isNotified || this.#week.length < LEARNING_DAYS;
    this.#week = [...this.#week, this.#callsWithout(HEAVY_USUALLY)].slice(-WEEK_DAYS);
    const busiest = Math.max(...this.#week);
    this.#usual = isAccepted ? busiest : Math.min(RISE * this.#usual, Math.max(FALL * this.#usual, busiest));
    this.#cells.fill(0);
    this.#isNotified = false;
    if (this.#week.length >= LEARNING_DAYS) this.#callsToCheck = this.#bound;
    this.#endMs = nowMs + DAY_MS - ((nowMs - this.#endMs) % DAY_MS);
  }

  #callsWithout(heaviest: number): number {
    const others = this.#cells.toSorted((a, b) => b - a).slice(heaviest);
    return others.reduce((sum, calls) => sum + calls, 0);
  }
}

/** The tool or the model of a call; UNKNOWN if it names none. */
export function targetOf({ kind, model, tool }: Call): string {
  return kind === 'LLM' ? model : tool;
}

/** Watches all tools and models of a process. It keeps only hashes and sums. */
export class CreepWatch {
  readonly #targets = new RecentTable<DailyUsage>(MAX_TARGETS);

  /**
   * Counts an allowed call against its user (verified or not), or against its agent if it has no user. Reports creep at
   * most once a day per tool or model. That day's total then becomes the baseline.
   */
  count(call: Call, nowMs: number): Creep | undefined {
    const key = mix(hashString(call.upstream), hashString(targetOf(call)));
    const usage = this.#targets.get(key) ?? this.#targets.set(key, new DailyUsage(nowMs));
    const subject = hashString(call.user === UNKNOWN ? call.agent : call.user);
    // Apply Fibonacci hashing, because with FNV alone the last characters barely affect the high bits.
    return usage.count(Math.imul(subject, 0x9e3779b1) >>> (32 - CELL_BITS), nowMs);
  }
}
