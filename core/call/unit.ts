// What a limit counts. Every amount in core is a whole number of the unit's smallest step.

/**
 * The units that have a slot in a cost vector, in the order of the slots. Amounts are whole numbers:
 * calls, tokens, milliseconds of compute, slots, sessions, and micro-dollars (1 USD = 1,000,000).
 */
export const VECTOR_UNITS = [
  'Requests',
  'ToolCalls',
  'InputTokens',
  'OutputTokens',
  'TotalTokens',
  'ComputeSeconds',
  'Concurrency',
  'Sessions',
  'USD',
] as const;

/** All units. ArgumentSum, in millionths, has no slot: each of its limits has its own amount (argument-sum.ts). */
export const UNITS = [...VECTOR_UNITS, 'ArgumentSum'] as const;

export type VectorUnit = (typeof VECTOR_UNITS)[number];
export type Unit = (typeof UNITS)[number];

/** The units that only model calls cost, and that are read from the request and the response. */
export const METERED_UNITS: ReadonlySet<Unit> = new Set([
  'InputTokens',
  'OutputTokens',
  'TotalTokens',
  'USD',
]);

/** Position of a unit in a cost vector. */
export const UNIT_INDEX: Readonly<Record<VectorUnit, number>> = {
  Requests: 0,
  ToolCalls: 1,
  InputTokens: 2,
  OutputTokens: 3,
  TotalTokens: 4,
  ComputeSeconds: 5,
  Concurrency: 6,
  Sessions: 7,
  USD: 8,
};

/** Positions of the token units with cache reads included. */
export const WITH_CACHE_READS = { InputTokens: 9, TotalTokens: 10 } as const;

/** Sidecars send amounts to owners by position, so a new position must go at the end. */
export const VECTOR_LENGTH = 11;

/**
 * Amounts at the positions of UNIT_INDEX and WITH_CACHE_READS, VECTOR_LENGTH in all. A plain array: a typed array of
 * this size lives outside the heap, and there is one for each call.
 */
export type CostVector = number[];

const ZEROS: readonly number[] = new Array(VECTOR_LENGTH).fill(0);

/** A vector of zeros. */
export function createCostVector(): CostVector {
  return [...ZEROS];
}

/** Micro-dollars of one dollar. */
export const MICROS_PER_USD = 1_000_000;
