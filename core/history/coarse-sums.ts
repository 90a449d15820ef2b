// Merges hourly rows until they fit a row limit. No amount is lost. A namespace keeps its full detail as long as it
// stays within an equal share of the rows.

import { DAY_MS, HOUR_MS } from '../common/time-units.ts';
import { addAmounts, DIMENSIONS, type Dimension, type HourSum, OTHERS, toOthers } from './hour-sum.ts';

/** The order in which dimensions are dropped. Rows that differ only in the dropped dimensions are merged. */
const GIVEN_UP: readonly (readonly (Dimension | 'hourMs')[])[] = [
  ['session'],
  ['hourMs'],
  ['tags'],
  ['user'],
  ['tool'],
  ['model', 'upstream'],
  ['agent'],
  ['claims'],
  ['labels'],
];

const CHARACTERS_OF_ROW = 160;

/** The number of rows to process between two yields. */
const STEP = 500;

export type RowLimit = {
  /**
   * Maximum number of rows, counted as in `weightOf`. One row per hour, or per day with `joinsHours`, is always kept.
   */
  readonly rows: number;
  /**
   * Whether the hours of one UTC day may be merged. Merged rows are timestamped at noon UTC, which falls on the same
   * date in nearly every time zone.
   */
  readonly joinsHours: boolean;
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
 * Merges rows until they fit the limit, cheapest rows first. The total amounts are preserved. If merged rows differ in
 * a dimension, its value becomes OTHERS. Yields after about a millisecond of work.
 */
export function* coarsenInSteps(sums: readonly HourSum[], room: RowLimit): Generator<undefined, HourSum[]> {
  const distinct: HourSum[] = [];
  for (const group of yield* toGroups(sums, new Set())) {
    if (distinct.push(addUp(group)) % STEP === 0) yield;
  }
  const namespaces = [...Map.groupBy(distinct, ({ namespace }) => namespace).values()];
  const share = equalShare(namespaces.map(weightOf), room.rows);
  const kept: HourSum[][] = [];
  const givenUp = GIVEN_UP.filter(([first]) => first !== 'hourMs' || room.joinsHours);
  for (const own of namespaces) {
    const rows = yield* shrink(own, share, givenUp);
    kept.push(rows);
    if (rows !== own) yield;
  }
  return yield* shrink(kept.flat(), room.rows, [[...givenUp.flat(), 'namespace']]);
}

type Parts = ReadonlySet<Dimension | 'hourMs'>;

function* shrink(sums: HourSum[], room: number, order: typeof GIVEN_UP): Generator<undefined, HourSum[]> {
  let rows = sums;
  for (let level = 1; level <= order.length; level++) {
    const excess = weightOf(rows) - room;
    if (excess <= 0) break;
    rows = yield* mergeAcross(rows, new Set(order.slice(0, level).flat()), excess);
  }
  return rows;
}

/** Merges rows across `parts`, but only until `wanted` rows are freed. */
function* mergeAcross(sums: HourSum[], parts: Parts, wanted: number): Generator<undefined, HourSum[]> {
  const rows: HourSum[] = [];
  let excess = wanted;
  for (const [at, group] of (yield* toGroups(sums.sort(cheapestFirst), parts)).entries()) {
    if (excess > 0) {
      const joined = group.splice(0, excess + 1);
      const row = shorten(addUp(joined), parts);
      excess -= weightOf(joined) - weightOf([row]);
      rows.push(row);
    }
    for (const row of group) rows.push(row);
    if (at % STEP === STEP - 1) yield;
  }
  return rows;
}

type Group = HourSum[];

function* toGroups(sums: readonly HourSum[], givenUp: Parts): Generator<undefined, Group[]> {
  const names = DIMENSIONS.filter((name) => !givenUp.has(name));
  const spanMs = givenUp.has('hourMs') ? DAY_MS : HOUR_MS;
  const groups = new Map<string, Group>();
  for (const [at, sum] of sums.entries()) {
    let key = String(Math.floor(sum.hourMs / spanMs));
    for (const name of names) key += `\n${sum[name]}`;
    groups.getOrInsert(key, []).push(sum);
    if (at % STEP === STEP - 1) yield;
  }
  return [...groups.values()];
}

function cheapestFirst(a: HourSum, b: HourSum): number {
  return a.spendMicros - b.spendMicros || a.calls + a.denied - b.calls - b.denied;
}

/** The sum of a non-empty group. */
function addUp(group: Group): HourSum {
  return group.reduce(add);
}

function add(a: HourSum, b: HourSum): HourSum {
  const sum = { ...a };
  addAmounts(sum, b);
  for (const name of DIMENSIONS) if (a[name] !== b[name]) sum[name] = OTHERS;
  if (a.hourMs !== b.hourMs) sum.hourMs = a.hourMs - (a.hourMs % DAY_MS) + DAY_MS / 2;
  return sum;
}

function shorten(sum: HourSum, givenUp: Parts): HourSum {
  if (weightOf([sum]) === 1) return sum;
  const short = { ...sum };
  for (const name of DIMENSIONS) if (givenUp.has(name)) short[name] = toOthers(sum[name]);
  return short;
}
