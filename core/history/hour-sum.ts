// One row of the usage history. It covers one caller, one model or tool, and one hour.

/** The dimensions that every call has. A missing value, such as the model of a tool call, is UNKNOWN. */
export const NAME_COLUMNS = ['namespace', 'agent', 'user', 'session', 'tool', 'model', 'upstream'] as const;

/** The values of custom key parts: see custom-columns.ts. */
export const CUSTOM_COLUMNS = ['labels', 'claims', 'tags'] as const;
export type CustomColumn = (typeof CUSTOM_COLUMNS)[number];

/**
 * The dimensions that only a machine's own history has. They are never sent to a control plane, and are '' if unknown.
 *
 * - project: the name of the folder in which the run started.
 * - client: the command of a known agent program, if the agent has another name.
 * - policies: the policy files and folders of the process, as a JSON array of absolute paths.
 */
export const LOCAL_COLUMNS = ['project', 'client', 'policies'] as const;
export const NO_LOCAL_NAMES = { project: '', client: '', policies: '' };

/**
 * Why calls were denied, held for long, or reported by a Shadow policy. Both are '' in the rows that have the allowed
 * calls and their cost, and in the rows of version 0.7.
 *
 * - reason: a denial's reason, such as BUDGET_EXHAUSTED, or UNKNOWN for a hold whose cause is not known.
 * - limit: `NAMESPACE/POLICY/LIMIT`, or `NAMESPACE/POLICY` for another rule of a policy, or '' if no policy decided.
 */
export const CAUSE_COLUMNS = ['reason', 'limit'] as const;
export const NO_CAUSE = { reason: '', limit: '' };

/** The dimensions to group sums by. */
export const DIMENSIONS = [...NAME_COLUMNS, ...CUSTOM_COLUMNS, ...LOCAL_COLUMNS, ...CAUSE_COLUMNS] as const;
export type Dimension = (typeof DIMENSIONS)[number];

/** Placeholder for values that were merged because of size or age. Their amounts are preserved. */
export const OTHERS = '(others)';

/** Replaces a value with OTHERS. Empty columns stay empty, so a history without custom parts never gains any. */
export function toOthers(value: string): string {
  return value === '' ? '' : OTHERS;
}

/** The prompt cache amounts. Earlier versions did not record them, so the cache status of their input is unknown. */
export const CACHE_AMOUNTS = ['cacheReadTokens', 'cacheUnknownTokens', 'cacheLostMicros'] as const;

/** The amounts that only rows with a reason have. Version 0.7 did not record them. */
export const CAUSE_AMOUNTS = ['shadowDenied', 'longHolds', 'heldMs'] as const;

/**
 * The summed amounts, all integers.
 *
 * - calls: allowed requests.
 * - held: allowed requests that waited first.
 * - denied: denied requests, and denied tool calls in model responses.
 * - askedTools: allowed tool calls in model responses, which are not requests.
 * - inputTokens: includes cached tokens.
 * - spendMicros: millionths of a dollar.
 * - guessedMicros: the part of those whose price was a guess when the call was made.
 * - cacheReadTokens: the part of inputTokens that was read from a prompt cache.
 * - cacheUnknownTokens: the part of inputTokens for which that is not known.
 * - cacheLostMicros: the part of spendMicros that repeated cache misses caused.
 * - subscriptionMicros: the part of spendMicros that is a list-price equivalent, because a subscription paid.
 * - cacheWriteTokens: the part of inputTokens that is known to have been written to a prompt cache.
 * - unpricedCalls: calls whose cost is unknown, in whole or in part. spendMicros lacks that cost.
 * - shadowDenied: allowed calls that a Shadow policy would have denied.
 * - longHolds: calls that waited for a second or more, whatever their outcome.
 * - heldMs: the time that those calls waited.
 */
export const AMOUNTS = [
  'calls',
  'held',
  'denied',
  'askedTools',
  'inputTokens',
  'outputTokens',
  'spendMicros',
  'guessedMicros',
  ...CACHE_AMOUNTS,
  'subscriptionMicros',
  'cacheWriteTokens',
  'unpricedCalls',
  ...CAUSE_AMOUNTS,
] as const;

/** When the first call was decided, and when the last one ended. Both are 0 if an earlier version recorded the calls. */
export const TIMES = ['firstMs', 'lastMs'] as const;

/** The numbers of a row. `addAmounts` combines them. */
export const MEASURES = [...AMOUNTS, ...TIMES] as const;
export type MutableAmounts = Record<(typeof MEASURES)[number], number>;
export type UsageAmounts = Readonly<MutableAmounts>;

/**
 * One hourly row. `hourMs` is the start of the UTC hour. A call is counted in the hour in which it was decided. Its
 * tokens and dollars are counted in the hour in which it ended.
 */
export type HourSum = Readonly<Record<Dimension, string>> & UsageAmounts & { readonly hourMs: number };

export const NO_AMOUNTS: UsageAmounts = {
  calls: 0,
  held: 0,
  denied: 0,
  askedTools: 0,
  inputTokens: 0,
  outputTokens: 0,
  spendMicros: 0,
  guessedMicros: 0,
  cacheReadTokens: 0,
  cacheUnknownTokens: 0,
  cacheLostMicros: 0,
  subscriptionMicros: 0,
  cacheWriteTokens: 0,
  unpricedCalls: 0,
  shadowDenied: 0,
  longHolds: 0,
  heldMs: 0,
  firstMs: 0,
  lastMs: 0,
};

/** Widens the times of `sum` to include this one. Ignores 0. */
export function includeTime(sum: MutableAmounts, wallMs: number): void {
  if (wallMs > 0 && (sum.firstMs === 0 || wallMs < sum.firstMs)) sum.firstMs = wallMs;
  if (wallMs > sum.lastMs) sum.lastMs = wallMs;
}

/** Adds the amounts of `more` to `sum`, and widens its times. */
export function addAmounts(sum: MutableAmounts, more: UsageAmounts): void {
  for (const name of AMOUNTS) sum[name] += more[name];
  includeTime(sum, more.firstMs);
  includeTime(sum, more.lastMs);
}

/** The total of all these amounts. */
export function sumAmounts(all: Iterable<UsageAmounts>): UsageAmounts {
  const sum = { ...NO_AMOUNTS };
  for (const each of all) addAmounts(sum, each);
  return sum;
}
