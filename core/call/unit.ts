// The units that a limit can count. Every amount in core is an integer of its unit's smallest step.
//
// To add a unit, change these places. `tsc -b` reports those marked *. It misses the others.
// 1. Here: add it to VECTOR_UNITS. In UNIT_INDEX*, give it the position VECTOR_LENGTH, then raise VECTOR_LENGTH by one.
// 2. Name it: UNIT_LABELS* (core/denial/unit-label.ts) and UNITS* (web/browser/words/amounts.ts).
// 3. Give it a reason in RATE_REASONS* (core/decide/deny.ts). A new reason also goes into REASONS*
//    (core/denial/denial.ts), REASON_RULES* (core/denial/deny-class.ts) and BLOCKING (core/page/causes.ts).
// 4. Charge it, or it always costs 0. The estimate: core/call/cost.ts. The actual usage: `actualOf`
//    (core/decide/settlement.ts). If gRPC callers state it: proto/flyball/v1/call.proto, and
//    call-request.ts and reported-usage.ts in sidecar/front-ends/grpc/.
// 5. If it is counted in fractions (USD is, in millionths): STEPS_PER_NUMBER (core/policy/value/amount.ts) and
//    `toWords` (core/denial/amount.ts).
// 6. Add it to the sets that fit. Only model calls cost it: METERED_UNITS here, and check `countsOutput`
//    (core/chain/chain.ts). Only tools cost it: `checkToolUnit` (core/policy/rules/effect-rules.ts) and
//    core/policy/agent-tools.ts. Every call costs exactly one: COUNTED in effect-rules.ts,
//    core/call/cost.ts, core/policy/strict.ts and sidecar/steps/joint-calls.ts.
// 7. Describe it: `unit` in core/policy/description.ts, proto/flyball/v1/limit_standing.proto and the list of units in
//    docs/reference/errors.md. Then run `make generate`.
//
// `flyball simulate` and `flyball suggest` read usage from the decision log. To support the unit there, log it
// (sidecar/observe/records/) and read it in cli/simulate/, cli/suggest/ and core/suggest/. The wire format has room for
// 32 positions (COST_BLOCK in lib/wire/report-message.ts).

/**
 * The units that have a position in a cost vector. Amounts are integers:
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

/**
 * All units. ArgumentSum is counted in millionths. It has no position in a cost vector, because each ArgumentSum limit
 * has a separate amount (see argument-sum.ts).
 */
export const UNITS = [...VECTOR_UNITS, 'ArgumentSum'] as const;

export type VectorUnit = (typeof VECTOR_UNITS)[number];
export type Unit = (typeof UNITS)[number];

/** The units that only model calls consume. Their amounts are parsed from the request and the response. */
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

/** The cost vector positions for token counts that include cache reads. */
export const WITH_CACHE_READS = { InputTokens: 9, TotalTokens: 10 } as const;

/** Sidecars send amounts to owners by position, so a new position must go at the end. */
export const VECTOR_LENGTH = 11;

/**
 * An array of VECTOR_LENGTH amounts, indexed by UNIT_INDEX and WITH_CACHE_READS. It is a plain array because every call
 * has one, and a typed array of this size is allocated outside the heap.
 */
export type CostVector = number[];

const ZEROS: readonly number[] = new Array(VECTOR_LENGTH).fill(0);

/** A vector of zeros. */
export function createCostVector(): CostVector {
  return [...ZEROS];
}

/** Micro-dollars per dollar. */
export const MICROS_PER_USD = 1_000_000;
