// Encodes and validates the hourly sums that a sidecar sends to a replica: `ReceivedUsage` in control_service.proto.

import { MAX_ID_LENGTH, UNKNOWN } from '../../core/call/call.ts';
import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import { closedUntil } from '../../core/history/closed-months.ts';
import { coarsenInSteps, weightOf } from '../../core/history/coarse-sums.ts';
import { parseColumn, toColumns } from '../../core/history/custom-columns.ts';
import {
  CACHE_AMOUNTS,
  CAUSE_AMOUNTS,
  CAUSE_COLUMNS,
  CUSTOM_COLUMNS,
  type CustomColumn,
  type HourSum,
  includeTime,
  NO_AMOUNTS,
  NO_CAUSE,
  NO_LOCAL_NAMES,
  OTHERS,
  TIMES,
  type UsageAmounts,
} from '../../core/history/hour-sum.ts';
import { toPrintable } from '../runtime/printable.ts';
import { Problem } from '../runtime/problem.ts';
import type { Steps } from '../runtime/slices.ts';
import { readInteger, readJsonList } from './field.ts';

export const MAX_REPORT_ROWS = 1_000;
const MAX_REPORT_BYTES = 2 ** 18;

/** Rows to process before yielding. */
const STEP_ROWS = 500;

/**
 * If a sidecar is disconnected for up to this long, its usage is still attributed to the hours in which it occurred.
 */
export const MAX_AGE_MS = 7 * DAY_MS;

/**
 * A row on the wire is its hour, then NAMED, COUNTED, CUSTOM_COLUMNS, CACHE_AMOUNTS, `subscriptionMicros`, TIMES,
 * `cacheWriteTokens`, `unpricedCalls`, and in a row with a reason CAUSE_COLUMNS and CAUSE_AMOUNTS. Version 0.7 ends at
 * `cacheWriteTokens`. The namespace and LOCAL_COLUMNS are not sent.
 */
const NAMED = ['agent', 'user', 'session', 'tool', 'model', 'upstream'] as const;
const COUNTED = [
  'calls',
  'held',
  'denied',
  'askedTools',
  'inputTokens',
  'outputTokens',
  'spendMicros',
  'guessedMicros',
] as const;

export type UsageMessage = { readonly seq: bigint; readonly sums: string };

/** A decoded usage report. The namespace of its sums is UNKNOWN, because it is not sent. */
export type ReceivedUsage = { readonly seq: number; readonly sums: readonly HourSum[] };

/**
 * Moves sums that are older than MAX_AGE_MS, in a closed month or in the future to the nearest valid hour. Drops invalid
 * times.
 */
export function clampToValidHours(sums: readonly HourSum[], wallMs: number): HourSum[] {
  const newestMs = wallMs - (wallMs % HOUR_MS);
  const oldestMs = Math.max(newestMs - MAX_AGE_MS, closedUntil(wallMs));
  return sums.map((sum) => ({
    ...sum,
    hourMs: Math.min(newestMs, Math.max(oldestMs, sum.hourMs)),
    ...((sum.firstMs < newestMs - MAX_AGE_MS || sum.lastMs > newestMs + DAY_MS) && { firstMs: 0, lastMs: 0 }),
  }));
}

/**
 * Encodes all amounts in one message. If the message is too large, rows are merged until it fits, which loses some
 * names.
 */
export function* toUsageMessageInSteps(
  seq: number,
  given: readonly HourSum[],
  wallMs: number,
): Steps<UsageMessage> {
  let sums: HourSum[] = [];
  for (let at = 0; at < given.length; at += STEP_ROWS) {
    for (const sum of clampToValidHours(given.slice(at, at + STEP_ROWS), wallMs))
      sums.push({ ...sum, ...NO_LOCAL_NAMES, namespace: '' });
    yield;
  }
  for (let rows = MAX_REPORT_ROWS; ; rows = Math.floor(rows / 2)) {
    sums = yield* coarsenInSteps(sums, { rows, joinsHours: false });
    yield;
    const text = JSON.stringify(sums.map(toRow));
    if (Buffer.byteLength(text) <= MAX_REPORT_BYTES) return { seq: BigInt(seq), sums: text };
  }
}

/** Returns how many of the first sums fit in one message without merging. It is at least 1, unless there are none. */
export function countFitting(sums: readonly HourSum[]): number {
  let [bytes, weight] = ['['.length, 0];
  const first = sums.findIndex((sum) => {
    bytes += Buffer.byteLength(JSON.stringify(toRow(sum))) + 1;
    weight += weightOf([sum]);
    return bytes > MAX_REPORT_BYTES || weight > MAX_REPORT_ROWS;
  });
  return first < 0 ? sums.length : Math.max(1, first);
}

function toRow(sum: HourSum): (string | number)[] {
  const toWhole = (name: keyof UsageAmounts): number =>
    Math.min(Math.round(sum[name]), Number.MAX_SAFE_INTEGER);
  return [
    sum.hourMs / HOUR_MS,
    ...NAMED.map((name) => sum[name]),
    ...COUNTED.map(toWhole),
    ...CUSTOM_COLUMNS.map((name) => sum[name]),
    ...CACHE_AMOUNTS.map(toWhole),
    toWhole('subscriptionMicros'),
    ...TIMES.map(toWhole),
    toWhole('cacheWriteTokens'),
    toWhole('unpricedCalls'),
    ...(sum.reason === '' ? [] : [...CAUSE_COLUMNS.map((name) => sum[name]), ...CAUSE_AMOUNTS.map(toWhole)]),
  ];
}

/**
 * Decodes a usage report.
 *
 * @throws Problem (INVALID, TOO_LARGE) that names the invalid field.
 */
export function readUsage({ seq, sums }: UsageMessage): ReceivedUsage {
  const rows = readJsonList('usage.sums', sums, { entries: MAX_REPORT_ROWS, bytes: MAX_REPORT_BYTES });
  return { seq: readInteger('usage.seq', seq, 1), sums: rows.map(readRow) };
}

/** Decodes one row. Ignores values that a newer version appends. */
function readRow(row: unknown): HourSum {
  const values: readonly unknown[] = Array.isArray(row) ? row : [];
  const whole = (at: number, name: string): number =>
    readInteger(`usage.sums: ${name}`, typeof values[at] === 'number' ? values[at] : -1);
  const sum = { ...NO_NAMES, ...NO_AMOUNTS, hourMs: whole(0, 'the hour') * HOUR_MS };
  for (const [at, name] of NAMED.entries()) sum[name] = readName(name, values[1 + at]);
  for (const [at, name] of COUNTED.entries()) sum[name] = whole(1 + NAMED.length + at, name);
  for (const [at, name] of CUSTOM_COLUMNS.entries())
    sum[name] = readColumn(name, values[1 + NAMED.length + COUNTED.length + at]);
  const cacheAt = 1 + NAMED.length + COUNTED.length + CUSTOM_COLUMNS.length;
  for (const [at, name] of CACHE_AMOUNTS.entries()) sum[name] = whole(cacheAt + at, name);
  const restAt = cacheAt + CACHE_AMOUNTS.length;
  sum.subscriptionMicros = whole(restAt, 'subscriptionMicros');
  includeTime(sum, whole(restAt + 1, 'firstMs'));
  includeTime(sum, whole(restAt + 2, 'lastMs'));
  sum.cacheWriteTokens = whole(restAt + 3, 'cacheWriteTokens');
  if (values.length > restAt + 4) sum.unpricedCalls = whole(restAt + 4, 'unpricedCalls');
  const causeAt = restAt + 5;
  if (values.length < causeAt + CAUSE_COLUMNS.length + CAUSE_AMOUNTS.length) return sum;
  for (const [at, name] of CAUSE_COLUMNS.entries())
    sum[name] = values[causeAt + at] === '' ? '' : readName(name, values[causeAt + at]);
  for (const [at, name] of CAUSE_AMOUNTS.entries())
    sum[name] = whole(causeAt + CAUSE_COLUMNS.length + at, name);
  return sum;
}

function readName(name: string, text: unknown): string {
  if (typeof text !== 'string') throw new Problem('INVALID', `usage.sums: ${name} must be a string`);
  return toPrintable(text, MAX_ID_LENGTH) || UNKNOWN;
}

/** Decodes a custom column. An invalid value is dropped instead of rejected, so that the row's amounts still count. */
function readColumn(name: CustomColumn, text: unknown): string {
  if (typeof text !== 'string') return '';
  return text === OTHERS ? OTHERS : toColumns(parseColumn(text))[name];
}

const NO_NAMES = {
  namespace: UNKNOWN,
  agent: '',
  user: '',
  session: '',
  tool: '',
  model: '',
  upstream: '',
  ...toColumns(undefined),
  ...NO_LOCAL_NAMES,
  ...NO_CAUSE,
};
