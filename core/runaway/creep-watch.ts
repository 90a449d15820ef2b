// Low and slow use: many subjects together call one tool or model far more in a day than is usual, and no single one explains it.
// Whole days are compared, so a daily rhythm cancels out.

import { type Call, UNKNOWN } from '../call/call.ts';
import { hashString, mix } from '../common/hash-string.ts';
import { RecentTable } from './recent-table.ts';

export const DAY_MS = 86_400_000;

/** Subjects are counted in 2 ** CELL_BITS cells, by their hash. */
const CELL_BITS = 6;

/**
 * So many of the fullest cells are left out of today, and so many of what is usual. Two subjects that become heavy then add nothing
 * to today, and two that always were hide nobody.
 */
export const HEAVY_TODAY = 4;
const HEAVY_USUALLY = 2;

/** Four days in a row have a whole working day among them, whenever they begin. */
const LEARNING_DAYS = 4;
const WEEK_DAYS = 7;

/** A day is unusual at so many times the usual calls, and so many more: small numbers scatter. */
const UNUSUAL = 1.5;
const MARGIN_CALLS = 100;

/** What is usual follows the busiest day of the week by at most these factors a day, or it would follow a creep too. */
const RISE = 1.02;
const FALL = 0.95;

/** The tools and models that are remembered at least; at most twice as many are. */
export const MAX_TARGETS = 1_024;

/** Calls of a day without those of its heaviest subjects: so far today, and on a busy day before. */
export type Creep = { readonly calls: number; readonly usualCalls: number };

/** The calls of one tool or model. Its days begin with its first call, and those without any do not count. */
class DailyUse {
  readonly #cells: number[] = Array(2 ** CELL_BITS).fill(0);
  #week: readonly number[] = [];
  #usual = 0;
  #endMs: number;
  /** Today cannot be unusual before so many more calls. Infinity while it learns. */
  #callsToLook = Number.POSITIVE_INFINITY;
  #isTold = false;

  constructor(nowMs: number) {
    this.#endMs = nowMs + DAY_MS;
  }

  count(cell: number, nowMs: number): Creep | undefined {
    if (nowMs >= this.#endMs) this.#turn(nowMs);
    this.#cells[cell] = (this.#cells[cell] as number) + 1;
    this.#callsToLook -= 1;
    if (this.#callsToLook > 0 || this.#isTold) return undefined;
    const calls = this.#callsWithout(HEAVY_TODAY);
    // Not after each call of a heavy subject, while the others stay just below the bound.
    this.#callsToLook = Math.max(this.#cells.length, this.#bound - calls);
    this.#isTold = calls >= this.#bound;
    return this.#isTold ? { calls, usualCalls: Math.round(this.#usual) } : undefined;
  }

  get #bound(): number {
    return UNUSUAL * this.#usual + MARGIN_CALLS;
  }

  #turn(nowMs: number): void {
    const isBelieved = this.#isTold || this.#week.length < LEARNING_DAYS;
    this.#week = [...this.#week, this.#callsWithout(HEAVY_USUALLY)].slice(-WEEK_DAYS);
    const busiest = Math.max(...this.#week);
    this.#usual = isBelieved ? busiest : Math.min(RISE * this.#usual, Math.max(FALL * this.#usual, busiest));
    this.#cells.fill(0);
    this.#isTold = false;
    if (this.#week.length >= LEARNING_DAYS) this.#callsToLook = this.#bound;
    this.#endMs = nowMs + DAY_MS - ((nowMs - this.#endMs) % DAY_MS);
  }

  #callsWithout(heaviest: number): number {
    const others = this.#cells.toSorted((a, b) => b - a).slice(heaviest);
    return others.reduce((sum, calls) => sum + calls, 0);
  }
}

/** The tool or the model of a call; UNKNOWN where it names none. */
export function targetOf({ kind, model, tool }: Call): string {
  return kind === 'LLM' ? model : tool;
}

/** Over all tools and models of a process. It keeps hashes and sums only. */
export class CreepWatch {
  readonly #targets = new RecentTable<DailyUse>(MAX_TARGETS);

  /**
   * Counts an allowed call for its subject: its user, proven or not, else its agent. Returns a creep at most once a day for each target;
   * what that day comes to is usual from then on.
   */
  count(call: Call, nowMs: number): Creep | undefined {
    const key = mix(hashString(call.upstream), hashString(targetOf(call)));
    const use = this.#targets.get(key) ?? this.#targets.set(key, new DailyUse(nowMs));
    const subject = hashString(call.user === UNKNOWN ? call.agent : call.user);
    // Fibonacci hashing: FNV alone hardly carries the last characters into the high bits.
    return use.count(Math.imul(subject, 0x9e3779b1) >>> (32 - CELL_BITS), nowMs);
  }
}
