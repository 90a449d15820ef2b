// A budget with its reference model.

import { allocateBucket, reshapeBucket } from '../../../core/bucket/bucket-lifecycle.ts';
import { BUDGET_WINDOW_MS, type BucketShape } from '../../../core/bucket/bucket-shape.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { MAX_CLOSED } from '../../../core/bucket/budget.ts';
import { chargeBudgetMore, setWallClock } from '../../../core/bucket/budget-rows.ts';
import type { Calendar } from '../../../core/common/calendar.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';

const HOURLY: Calendar = { period: 'Hour', timeZone: 'UTC' };

/** A budget of `limit` per period. */
export function shapeOf(limit: number, calendar = HOURLY): BucketShape {
  return { capacity: limit, limit, windowMs: BUDGET_WINDOW_MS, calendar };
}

/** A reservation of a budget: the hour in which it was made, and all that it was charged so far. */
type Use = { readonly hour: number; readonly mark: number; amount: number };

/** One hourly budget, and the list of all its charges, from which the reference model computes the level. */
export class BudgetWorld {
  readonly table = new BucketTable();
  readonly slot: number;
  readonly #uses: Use[] = [];
  readonly #open: Use[] = [];
  /** The highest limit of each hour. */
  readonly #highest: number[] = [];
  #limit: number;
  #hour = 0;

  constructor(limit: number) {
    this.#limit = limit;
    this.#highest[0] = limit;
    this.slot = allocateBucket(this.table, shapeOf(limit), limit, 0);
  }

  get level(): number {
    return this.table.levelOf(this.slot);
  }

  /** The remaining amount: the limit minus this hour's usage and the debt carried over from earlier hours. */
  get referenceLevel(): number {
    let debt = 0;
    for (let hour = 0; hour < this.#hour; hour++)
      debt = Math.max(0, debt + this.#usedIn(hour) - (this.#highest[hour] ?? this.#limit));
    return this.#limit - debt - this.#usedIn(this.#hour);
  }

  passHours(hours: number): void {
    this.#hour += hours;
    for (let hour = this.#hour - hours + 1; hour <= this.#hour; hour++) this.#highest[hour] = this.#limit;
    this.setWallClock(this.#hour * HOUR_MS);
  }

  setWallClock(wallMs: number): void {
    setWallClock(this.table, 0, wallMs);
  }

  setLimit(limit: number): void {
    reshapeBucket(this.table, this.slot, shapeOf(limit), 0);
    this.#limit = limit;
    this.#highest[this.#hour] = Math.max(limit, this.#highest[this.#hour] ?? 0);
  }

  reserve(amount: number): void {
    this.table.charge(this.slot, amount);
    const use = { hour: this.#hour, amount, mark: this.table.nextMark() };
    this.#uses.push(use);
    this.#open.push(use);
  }

  /** Settles the open reservation at index `at` (modulo their number) with a total usage of `used`. */
  settle(at: number, used: number): void {
    const [use] = this.#open.splice(at % Math.max(1, this.#open.length), 1);
    if (use === undefined) return;
    this.table.close(this.slot, use.mark, use.amount, used);
    use.amount = used;
  }

  useMore(at: number, amount: number): void {
    const use = this.#open[at % Math.max(1, this.#open.length)];
    if (use === undefined) return;
    chargeBudgetMore(this.table, this.slot, use.mark, amount);
    use.amount += amount;
  }

  /**
   * Excludes calls that outlive the retained history, and debt carried over several hours. Separate rules cover those.
   */
  canPass(hours: number): boolean {
    const oldest = this.#open[0]?.hour ?? this.#hour;
    return this.#hour + hours - oldest <= MAX_CLOSED && (hours === 1 || this.level >= 0);
  }

  #usedIn(hour: number): number {
    return this.#uses.reduce((sum, use) => sum + (use.hour === hour ? use.amount : 0), 0);
  }
}
