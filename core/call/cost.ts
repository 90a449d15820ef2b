// The cost of one call in every unit, in the strengths that a limit may ask for.

import type { InputTokens } from './counted-tokens.ts';
import { knownStrictOutput, type TokenEstimate } from './token-estimate.ts';
import { UNIT_INDEX, VECTOR_LENGTH, WITH_CACHE_READS } from './unit.ts';

/**
 * Five cost vectors in one array, and a 0. A limit reads its unit from the block of its `reserve`:
 * LEARNED and STRICT are what is charged; the KNOWN blocks are what the call certainly costs at least, so that only
 * they can make a call too large for a bucket. TYPICAL is what every other such call costs: a budget that has less left
 * is used up.
 */
export type CallCost = ArrayLike<number>;

export const LEARNED = 0;
export const STRICT = VECTOR_LENGTH;
export const KNOWN_LEARNED = 2 * VECTOR_LENGTH;
export const KNOWN_STRICT = 3 * VECTOR_LENGTH;
export const TYPICAL = 4 * VECTOR_LENGTH;
/** Where each vector begins. */
export const STRENGTHS = [LEARNED, STRICT, KNOWN_LEARNED, KNOWN_STRICT, TYPICAL] as const;
/** Behind the vectors, always 0: what a limit charges a call that it knows already. */
export const NOTHING = STRENGTHS.length * VECTOR_LENGTH;
/** From here on a cost may have what a call adds under limits on the sum of an argument. */
export const FIRST_SUM = NOTHING + 1;

/** What can be said about a call's cost. */
export type Metering =
  /** Every unit is known: a parsed model call, or a call that costs no tokens and no dollars. */
  | 'complete'
  /** A model call whose model has no price: dollars are unknown. */
  | 'without-price'
  /** A paid route that we cannot read: tokens and dollars are unknown. */
  | 'unreadable';

/** The largest amount of one call. Sums of several stay exact in a double (2^53 is about 9e15). */
const MAX_AMOUNT = 1e15;

/** What the call of a tool sets aside, in whole milliseconds. */
export type ToolTime = {
  /** p95 of the tool's calls. */
  readonly learnedMs: number;
  /** Their p99, and at least a second. */
  readonly strictMs: number;
};

/** The cap of a call, which may be lowered. Lengths are whole output tokens, over all of its answers. */
export type OutputCap = {
  /** What the call may write. Its cost says the same. */
  readonly tokens: number;
  /** The least cap that helps such a call; at most `tokens`. */
  readonly least: number;
  /** The least one while open calls may still give more back, so that few answers are cut; from `least` to `tokens`. */
  readonly leastBeside: number;
  /** The call keeps to it as it came: its caller wrote it, or its model writes no more. */
  readonly isKept: boolean;
  readonly price: OutputPrice;
};

/** Micro-dollars that the input of a call may cost at most, and a million tokens of its output; 0 where its model has no price. */
export type OutputPrice = { readonly inputMicros: number; readonly outputMicrosPerMTok: number };

/**
 * A number from outside as an amount: whole (rounded up) and at most 1e15. What is below 0 or not a number is
 * `otherwise`.
 */
export function toAmount(value: number, otherwise: number): number {
  return value >= 0 ? Math.min(Math.ceil(value), MAX_AMOUNT) : otherwise;
}

/** Micro-dollars of an estimate, by strength. */
export type SpendEstimate = {
  readonly learned: number;
  readonly strict: number;
  readonly knownLearned: number;
  readonly knownStrict: number;
  readonly typical: number;
};

/** Units of which every call costs one. */
const COUNTED: ReadonlySet<number> = new Set([
  UNIT_INDEX.Requests,
  UNIT_INDEX.Concurrency,
  UNIT_INDEX.Sessions,
]);

const REQUEST_COST: readonly number[] = [
  ...Array.from({ length: NOTHING }, (_, at) => (COUNTED.has(at % VECTOR_LENGTH) ? 1 : 0)),
  0,
];

const REPORT_COST: readonly number[] = REQUEST_COST.map((amount, at) =>
  at % VECTOR_LENGTH === UNIT_INDEX.Concurrency ? 0 : amount,
);

/** Passes every limit, whatever is left of it. */
export const NO_COST: CallCost = REQUEST_COST.map(() => 0);

/** The cost of a call that is only counted: one request, one slot, one session, no tokens. */
export function createRequestCost(): CallCost {
  return REQUEST_COST;
}

/** The cost of asking about a call that is still open: one request. The slot is held by that call. */
export function createReportCost(): CallCost {
  return REPORT_COST;
}

/** The cost of a call of a tool: that of a request, one tool call, and the time that it is expected to run, in whole milliseconds. */
export function createToolCost(time: ToolTime): CallCost {
  const cost = [...REQUEST_COST];
  for (const block of STRENGTHS) cost[block + UNIT_INDEX.ToolCalls] = 1;
  for (const block of [LEARNED, TYPICAL])
    cost[block + UNIT_INDEX.ComputeSeconds] = toAmount(time.learnedMs, 0);
  cost[STRICT + UNIT_INDEX.ComputeSeconds] = toAmount(time.strictMs, 0);
  return cost;
}

/** The cost of a model call. `spend` is undefined where the model has no price. */
export function createModelCost(estimate: TokenEstimate, spend: SpendEstimate | undefined): CallCost {
  // A plain array: a typed one of this size lives outside the heap, and one per call is what the collector feels.
  const cost = [...REQUEST_COST];
  const { learned, typical, strict, known } = estimate;
  writeTokens(cost, LEARNED, learned, learned.output);
  // Where output is added, twice of it has margin enough for the input too.
  writeTotals(cost, LEARNED, typical, learned.output);
  writeTokens(cost, STRICT, strict, strict.output);
  writeTokens(cost, KNOWN_LEARNED, known, known.output);
  writeTokens(cost, KNOWN_STRICT, known, knownStrictOutput(estimate));
  writeTokens(cost, TYPICAL, typical, typical.output);
  if (spend !== undefined) {
    cost[LEARNED + UNIT_INDEX.USD] = toAmount(spend.learned, 0);
    cost[STRICT + UNIT_INDEX.USD] = toAmount(spend.strict, 0);
    cost[KNOWN_LEARNED + UNIT_INDEX.USD] = toAmount(spend.knownLearned, 0);
    cost[KNOWN_STRICT + UNIT_INDEX.USD] = toAmount(spend.knownStrict, 0);
    cost[TYPICAL + UNIT_INDEX.USD] = toAmount(spend.typical, 0);
  }
  return cost;
}

function writeTokens(cost: number[], block: number, input: InputTokens, output: number): void {
  writeInput(cost, block, input);
  cost[block + UNIT_INDEX.OutputTokens] = toAmount(output, 0);
  writeTotals(cost, block, input, output);
}

/** Writes what limits on input count into the vector that begins at `block`. */
export function writeInput(vector: number[], block: number, { input, cacheReads }: InputTokens): void {
  vector[block + UNIT_INDEX.InputTokens] = toAmount(input, 0);
  vector[block + WITH_CACHE_READS.InputTokens] = toAmount(input + cacheReads, 0);
}

/** The same of what limits on all tokens count. */
export function writeTotals(
  vector: number[],
  block: number,
  { input, cacheReads }: InputTokens,
  output: number,
): void {
  vector[block + UNIT_INDEX.TotalTokens] = toAmount(input + output, 0);
  vector[block + WITH_CACHE_READS.TotalTokens] = toAmount(input + cacheReads + output, 0);
}
