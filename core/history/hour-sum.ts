// What was used in one hour, by which caller and of what: the smallest row of the usage history.

/** What sums can be grouped by. A part that a call does not have is UNKNOWN: the model of a tool call, the tool of a model call. */
export const DIMENSIONS = ['namespace', 'agent', 'user', 'session', 'tool', 'model', 'upstream'] as const;
export type Dimension = (typeof DIMENSIONS)[number];

/** Stands for the values that found no room, or are too old to be kept apart. Their amounts are not lost. */
export const OTHERS = '(others)';

/**
 * What is summed, all in whole numbers.
 *
 * - calls: allowed requests. - held: those of them that waited first. - denied: requests, and tool calls in answers.
 * - askedTools: allowed tool calls in the answers of models, which are no requests.
 * - inputTokens: cached ones included. - spendMicros: millionths of a dollar.
 */
export const AMOUNTS = [
  'calls',
  'held',
  'denied',
  'askedTools',
  'inputTokens',
  'outputTokens',
  'spendMicros',
] as const;
export type Amounts = Readonly<Record<(typeof AMOUNTS)[number], number>>;

export const HOUR_MS = 3_600_000;

/** `hourMs`: when the hour of UTC begins. A call counts where it is decided, its tokens and dollars where it ends. */
export type HourSum = Readonly<Record<Dimension, string>> & Amounts & { readonly hourMs: number };

export const NO_AMOUNTS: Amounts = {
  ...{ calls: 0, held: 0, denied: 0, askedTools: 0 },
  ...{ inputTokens: 0, outputTokens: 0, spendMicros: 0 },
};

/** All of them together. */
export function sumAmounts(all: Iterable<Amounts>): Amounts {
  const sum = { ...NO_AMOUNTS };
  for (const each of all) for (const name of AMOUNTS) sum[name] += each[name];
  return sum;
}
