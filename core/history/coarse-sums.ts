// Merges hourly rows until they fit a row limit. No amount is lost. A namespace keeps its full detail as long as it
// stays within an equal share of the rows.

import { type CustomValues, UNKNOWN } from '../call/call.ts';
import { DAY_MS, HOUR_MS } from '../common/time-units.ts';
import { dayStartOf, hasMonthBoundary } from './closed-months.ts';
import { columnOf, mergeColumns, parseColumn } from './custom-columns.ts';
import {
  addAmounts,
  CUSTOM_COLUMNS,
  type CustomColumn,
  DIMENSIONS,
  type Dimension,
  type HourSum,
  OTHERS,
  toOthers,
} from './hour-sum.ts';
import { type HourOrder, type MergeStep, toMergeSteps, USER_STEPS } from './merge-order.ts';

/** A row with two UUIDs, a customer, a team and a limit still counts as one. */
const CHARACTERS_OF_ROW = 320;

/** The number of rows to process between two yields. */
const STEP = 500;

export type RowLimit = {
  /**
   * Maximum number of rows, counted as in `weightOf`. One row per hour, or per day with `joinsHours`, is always kept.
   */
  readonly rows: number;
  /**
   * Whether the hours of one UTC day may be merged. Merged rows are timestamped at noon UTC, which falls on the same
   * date in nearly every time zone. On the first and last day of a month, hours outlast models, because they decide
   * which month a call belongs to.
   */
  readonly joinsHours: boolean;
  /** Dimensions that are never merged, even if the rows then exceed the limit. */
  readonly pinned?: readonly Dimension[];
};

/** The weighted row count. Rows with long names count as more than one. */
export function weightOf(sums: readonly HourSum[]): number {
  let weight = 0;
  for (const sum of sums) {
    let characters = 0;
    for (const name of DIMENSIONS) characters += sum[name].length;
    weight += 1 + Math.floor(characters / CHARACTERS_OF_ROW);
  }
  return weight;
}

/**
 * Returns the per-party cap at which all `wants` fit into `room`. The cap is at least 1, and is Infinity if they
 * already fit.
 */
export function equalShare(wants: readonly number[], room: number): number {
  let left = room;
  for (const [at, want] of wants.toSorted((a, b) => a - b).entries()) {
    const share = Math.floor(left / (wants.length - at));
    if (want > share) return Math.max(1, share);
    left -= want;
  }
  return Number.POSITIVE_INFINITY;
}

/**
 * Merges rows in the order of merge-order.ts until they fit the limit, cheapest rows first. The total amounts are
 * preserved. If merged rows differ in a dimension, its value becomes OTHERS. Yields after about a millisecond of work.
 */
export function* coarsenInSteps(sums: readonly HourSum[], room: RowLimit): Generator<undefined, HourSum[]> {
  const merger = new Merger(room.pinned);
  const distinct = yield* merger.deduplicate(sums);
  const namespaces = [...Map.groupBy(distinct, ({ namespace }) => namespace).values()];
  const wants = namespaces.map(weightOf);
  const share = equalShare(wants, room.rows);
  const kept: HourSum[][] = [];
  for (const [at, own] of namespaces.entries()) {
    if ((wants[at] ?? 0) <= share) {
      kept.push(own);
      continue;
    }
    const steps = toMergeSteps(yield* merger.columnsOf(own), share, hourOrderOf(own, room));
    kept.push(yield* merger.shrink(own, share, steps));
    yield;
  }
  const everything = new Set(room.joinsHours ? ([...DIMENSIONS, 'hourMs'] as const) : DIMENSIONS);
  return yield* merger.shrink(kept.flat(), room.rows, [{ givenUp: everything, kept: [] }]);
}

/** Like `coarsenInSteps`, but takes only USER_STEPS, so the result may have more than `rows` rows. */
export function* mergeUsersInSteps(sums: readonly HourSum[], rows: number): Generator<undefined, HourSum[]> {
  return yield* new Merger().shrink([...sums], rows, USER_STEPS);
}

function hourOrderOf(sums: readonly HourSum[], { joinsHours }: RowLimit): HourOrder {
  if (!joinsHours) return 'never';
  return [...new Set(sums.map(({ hourMs }) => dayStartOf(hourMs)))].some(hasMonthBoundary) ? 'late' : 'early';
}

type Group = HourSum[];

/** One run of merging. It parses each custom column only once. */
class Merger {
  readonly #parsed = new Map<string, CustomValues | undefined>([[OTHERS, undefined]]);
  readonly #pinned: readonly Dimension[];

  constructor(pinned: readonly Dimension[] = []) {
    this.#pinned = pinned;
  }

  /** Adds up the rows that have the same hour and names. */
  *deduplicate(sums: readonly HourSum[]): Generator<undefined, HourSum[]> {
    const keyOf = this.#keyReader({ givenUp: new Set() });
    const distinct = new Map<string, HourSum>();
    for (const [at, sum] of sums.entries()) {
      const key = keyOf(sum);
      const known = distinct.get(key);
      distinct.set(key, known === undefined ? sum : this.#addUp([known, sum]));
      if (at % STEP === STEP - 1) yield;
    }
    return [...distinct.values()];
  }

  /** The values of each distinct custom column in these rows. */
  *columnsOf(sums: readonly HourSum[]): Generator<undefined, CustomValues[]> {
    const columns = new Set<CustomValues>();
    for (const [at, sum] of sums.entries()) {
      for (const name of CUSTOM_COLUMNS) {
        const values = this.#parse(sum[name]);
        if (values !== undefined) columns.add(values);
      }
      if (at % STEP === STEP - 1) yield;
    }
    return [...columns];
  }

  /** Takes the steps in turn until the rows fit. Reorders `sums`. */
  *shrink(sums: HourSum[], room: number, steps: readonly MergeStep[]): Generator<undefined, HourSum[]> {
    let rows = sums;
    for (const step of steps) {
      const excess = weightOf(rows) - room;
      if (excess <= 0) break;
      const { applies = () => true } = step;
      const merged = yield* this.#merge(rows.filter(applies), step, excess);
      rows = merged.concat(rows.filter((row) => !applies(row)));
    }
    return rows;
  }

  /** Takes one step for the cheapest rows, but only until `wanted` rows are freed. */
  *#merge(sums: HourSum[], step: MergeStep, wanted: number): Generator<undefined, HourSum[]> {
    const keyOf = this.#keyReader(step);
    const toShort = (sum: HourSum): HourSum => (weightOf([sum]) === 1 ? sum : this.#shorten(sum, step));
    const groups = new Map<string, Group>();
    let [taken, freed] = [0, 0];
    for (const sum of sums.sort(cheapestFirst)) {
      if (freed >= wanted) break;
      const isFirst = groups.getOrInsert(keyOf(sum), []).push(sum) === 1;
      freed += weightOf([sum]) - (isFirst ? weightOf([toShort(sum)]) : 0);
      if (++taken % STEP === 0) yield;
    }
    const rows: HourSum[] = [];
    for (const group of groups.values()) if (rows.push(toShort(this.#addUp(group))) % STEP === 0) yield;
    return rows.concat(sums.slice(taken));
  }

  /** Returns a function whose result is equal for the rows that this step merges. */
  #keyReader({ givenUp, kept }: MergeStep): (sum: HourSum) => string {
    const isCompared = (name: Dimension): boolean => !givenUp.has(name) && !(kept && isCustomColumn(name));
    const names = DIMENSIONS.filter((name) => this.#pinned.includes(name) || isCompared(name));
    const parts = (kept ?? []).map((part) => [columnOf(part), part] as const);
    const spanMs = givenUp.has('hourMs') ? DAY_MS : HOUR_MS;
    return (sum) => {
      let key = String(Math.floor(sum.hourMs / spanMs));
      for (const name of names) key += `\n${sum[name]}`;
      for (const [column, part] of parts) {
        const values = this.#parse(sum[column]);
        key += `\n${values === undefined ? OTHERS : (values[part] ?? UNKNOWN)}`;
      }
      return key;
    };
  }

  #shorten(sum: HourSum, { givenUp }: MergeStep): HourSum {
    const short = { ...sum };
    for (const name of DIMENSIONS)
      if (givenUp.has(name) && !this.#pinned.includes(name)) short[name] = toOthers(sum[name]);
    return short;
  }

  /** The sum of a non-empty group. */
  #addUp(group: Group): HourSum {
    const first = group[0] as HourSum;
    if (group.length === 1) return first;
    const sum = { ...first };
    for (const more of group.slice(1)) {
      addAmounts(sum, more);
      for (const name of DIMENSIONS) if (first[name] !== more[name]) sum[name] = OTHERS;
      if (first.hourMs !== more.hourMs) sum.hourMs = dayStartOf(first.hourMs) + DAY_MS / 2;
    }
    for (const name of CUSTOM_COLUMNS.filter((column) => sum[column] === OTHERS))
      sum[name] = mergeColumns(
        name,
        group.map((row) => this.#parse(row[name])),
      );
    return sum;
  }

  /** The values in a custom column, or undefined if it is OTHERS. */
  #parse(text: string): CustomValues | undefined {
    return this.#parsed.getOrInsertComputed(text, () => parseColumn(text) ?? {});
  }
}

function isCustomColumn(name: string): name is CustomColumn {
  return CUSTOM_COLUMNS.some((column) => column === name);
}

function cheapestFirst(a: HourSum, b: HourSum): number {
  return a.spendMicros - b.spendMicros || a.calls + a.denied - b.calls - b.denied;
}
