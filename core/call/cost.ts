// The estimated cost of one call in every unit, for each reservation mode.

import type { InputTokens } from './counted-tokens.ts';
import { knownStrictOutput, type TokenEstimate } from './token-estimate.ts';
import { UNIT_INDEX, VECTOR_LENGTH, WITH_CACHE_READS } from './unit.ts';

/**
 * Seven cost vectors (blocks) in one array, followed by a flag and a 0. A limit reads its unit from the block for its
 * `reserve` mode.
 *
 * - LEARNED, STRICT: the amounts that are charged.
 * - KNOWN_LEARNED, KNOWN_STRICT: lower bounds. A call is too large for any bucket whose capacity they exceed.
 * - TYPICAL: the median cost of similar calls. A budget with less than this remaining is exhausted.
 * - PROMPT: a lower bound on the cost of an ordinary prompt, at most LEARNED and STRICT. A call is too large for a
 *   budget whose capacity it exceeds.
 * - CEILING: the assumed maximum of a call that STRICT does not bound, and otherwise 0. See `maxCostOf`.
 */
export type CallCost = ArrayLike<number>;

export const LEARNED = 0;
export const STRICT = VECTOR_LENGTH;
export const KNOWN_LEARNED = 2 * VECTOR_LENGTH;
export const KNOWN_STRICT = 3 * VECTOR_LENGTH;
export const TYPICAL = 4 * VECTOR_LENGTH;
export const PROMPT = 5 * VECTOR_LENGTH;
export const CEILING = 6 * VECTOR_LENGTH;
/** The index of a flag: 1 if the response lengths behind LEARNED are unknown or have just changed, and otherwise 0. */
export const IS_UNCERTAIN = 7 * VECTOR_LENGTH;
/**
 * The offsets of the cost blocks that contain every unit. PROMPT and CEILING are omitted because they contain only
 * tokens and dollars.
 */
export const STRENGTHS = [LEARNED, STRICT, KNOWN_LEARNED, KNOWN_STRICT, TYPICAL] as const;
/**
 * The index of the constant 0 that follows the cost blocks. A session limit charges this zero amount if it has already
 * counted the call's session.
 */
export const NOTHING = IS_UNCERTAIN + 1;
/** The index at which the amounts for ArgumentSum limits start, if the cost has any. */
export const FIRST_SUM = NOTHING + 1;

/** How much of a call's cost is known. */
export type Metering =
  /** Every unit is known: a parsed model call, or a call that costs no tokens and no dollars. */
  | 'complete'
  /** A model call whose model has no price: dollars are unknown. */
  | 'without-price'
  /** A route whose requests cannot be parsed, at a server that bills nothing: tokens are unknown. */
  | 'free-unreadable'
  /** A paid route whose requests cannot be parsed: tokens and dollars are unknown. */
  | 'unreadable';

/** The maximum amount for one call. Sums of several such amounts remain exact in a double (2^53 is about 9e15). */
const MAX_AMOUNT = 1e15;

/** The time that a tool call reserves, in whole milliseconds. */
export type ToolTime = {
  /** The p95 duration of the tool's calls. */
  readonly learnedMs: number;
  /** The p99 duration of the tool's calls, with a minimum of one second. */
  readonly strictMs: number;
};

/** A call's output cap, which may be lowered. All values are whole output tokens, summed over the call's choices. */
export type OutputCap = {
  /** The current cap. The call's cost is based on it. */
  readonly tokens: number;
  /** The smallest cap that still allows a useful response; at most `tokens`. */
  readonly least: number;
  /**
   * The minimum cap while other open calls may still refund units. This higher minimum keeps truncated responses rare.
   * It lies between `least` and `tokens`.
   */
  readonly leastBeside: number;
  /**
   * True if the request need not be rewritten to enforce the cap, because the caller set the cap or it is the model's
   * maximum.
   */
  readonly isKept: boolean;
  readonly price: OutputPrice;
};

/**
 * The maximum cost of a call's input, and the price per million output tokens. Both are in micro-dollars, and are 0 if
 * the model has no price.
 */
export type OutputPrice = { readonly inputMicros: number; readonly outputMicrosPerMTok: number };

/**
 * Converts an external number to an amount by rounding it up and capping it at 1e15. Returns `otherwise` if the number
 * is negative or NaN.
 */
export function toAmount(value: number, otherwise: number): number {
  return value >= 0 ? Math.min(Math.ceil(value), MAX_AMOUNT) : otherwise;
}

/** The most that a call can cost in one unit if its request is forwarded unchanged. */
export function maxCostOf(cost: CallCost, unitIndex: number): number {
  return Math.max(cost[STRICT + unitIndex] as number, cost[CEILING + unitIndex] as number);
}

/** The estimated cost in micro-dollars, with one value for each block of a CallCost. */
export type SpendEstimate = {
  readonly learned: number;
  readonly strict: number;
  readonly knownLearned: number;
  readonly knownStrict: number;
  readonly typical: number;
  readonly prompt?: number | undefined;
  readonly ceiling?: number | undefined;
};

/** Units in which every call costs exactly 1. */
const COUNTED: ReadonlySet<number> = new Set([
  UNIT_INDEX.Requests,
  UNIT_INDEX.Concurrency,
  UNIT_INDEX.Sessions,
]);

const REQUEST_COST: readonly number[] = [
  ...Array.from({ length: NOTHING }, (_, at) => (at < PROMPT && COUNTED.has(at % VECTOR_LENGTH) ? 1 : 0)),
  0,
];

const REPORT_COST: readonly number[] = REQUEST_COST.map((amount, at) =>
  at % VECTOR_LENGTH === UNIT_INDEX.Concurrency ? 0 : amount,
);

/** A zero cost, which passes every limit. */
export const NO_COST: CallCost = REQUEST_COST.map(() => 0);

/**
 * Returns the cost of a call that is counted but not metered: one request, one concurrency slot, one session and no
 * tokens.
 */
export function createRequestCost(): CallCost {
  return REQUEST_COST;
}

/** The cost of a follow-up request for a call that is still open: one request, and no additional concurrency slot. */
export function createReportCost(): CallCost {
  return REPORT_COST;
}

/** The cost of a tool call: one request, one tool call, and its expected run time. */
export function createToolCost(time: ToolTime): CallCost {
  const cost = [...REQUEST_COST];
  for (const block of STRENGTHS) cost[block + UNIT_INDEX.ToolCalls] = 1;
  for (const block of [LEARNED, TYPICAL])
    cost[block + UNIT_INDEX.ComputeSeconds] = toAmount(time.learnedMs, 0);
  cost[STRICT + UNIT_INDEX.ComputeSeconds] = toAmount(time.strictMs, 0);
  return cost;
}

/** Returns `cost` plus the compute time of `timed`, if given. Used for calls to self-hosted models. */
export function withComputeTime(cost: CallCost, timed: CallCost | undefined): CallCost {
  if (timed === undefined) return cost;
  const both = Array.from(cost);
  for (const block of STRENGTHS)
    both[block + UNIT_INDEX.ComputeSeconds] = timed[block + UNIT_INDEX.ComputeSeconds] ?? 0;
  return both;
}

/** The cost of a model call. `spend` is undefined if the model has no price. */
export function createModelCost(estimate: TokenEstimate, spend: SpendEstimate | undefined): CallCost {
  // Use a plain array. A typed array of this size is allocated outside the heap, and creating one per call slows the
  // garbage collector.
  const cost = [...REQUEST_COST];
  const { learned, typical, strict, known, prompt = known, ceiling } = estimate;
  writeTokens(cost, LEARNED, learned, learned.output);
  // The total uses the typical input, because the doubled output estimate already provides enough margin.
  writeTotals(cost, LEARNED, typical, learned.output);
  writeTokens(cost, STRICT, strict, strict.output);
  writeTokens(cost, KNOWN_LEARNED, known, known.output);
  writeTokens(cost, KNOWN_STRICT, known, knownStrictOutput(estimate));
  writeTokens(cost, TYPICAL, typical, typical.output);
  writeTokens(cost, PROMPT, prompt, 0);
  if (ceiling !== undefined) writeTokens(cost, CEILING, ceiling, ceiling.output);
  if (estimate.isUncertain) cost[IS_UNCERTAIN] = 1;
  if (spend !== undefined) {
    cost[LEARNED + UNIT_INDEX.USD] = toAmount(spend.learned, 0);
    cost[STRICT + UNIT_INDEX.USD] = toAmount(spend.strict, 0);
    cost[KNOWN_LEARNED + UNIT_INDEX.USD] = toAmount(spend.knownLearned, 0);
    cost[KNOWN_STRICT + UNIT_INDEX.USD] = toAmount(spend.knownStrict, 0);
    cost[TYPICAL + UNIT_INDEX.USD] = toAmount(spend.typical, 0);
    cost[PROMPT + UNIT_INDEX.USD] = toAmount(spend.prompt ?? 0, 0);
    cost[CEILING + UNIT_INDEX.USD] = toAmount(spend.ceiling ?? 0, 0);
  }
  return cost;
}

function writeTokens(cost: number[], block: number, input: InputTokens, output: number): void {
  writeInput(cost, block, input);
  cost[block + UNIT_INDEX.OutputTokens] = toAmount(output, 0);
  writeTotals(cost, block, input, output);
}

/** Writes the amounts for InputTokens limits into the vector at offset `block`. */
export function writeInput(vector: number[], block: number, { input, cacheReads }: InputTokens): void {
  vector[block + UNIT_INDEX.InputTokens] = toAmount(input, 0);
  vector[block + WITH_CACHE_READS.InputTokens] = toAmount(input + cacheReads, 0);
}

/** Writes the amounts for TotalTokens limits into the vector at offset `block`. */
export function writeTotals(
  vector: number[],
  block: number,
  { input, cacheReads }: InputTokens,
  output: number,
): void {
  vector[block + UNIT_INDEX.TotalTokens] = toAmount(input + output, 0);
  vector[block + WITH_CACHE_READS.TotalTokens] = toAmount(input + cacheReads + output, 0);
}
