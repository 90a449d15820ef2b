// The units that a limit can count. Every amount in core is an integer of its unit's smallest step.
// To add a unit, follow "Add a limit unit" in CONTRIBUTING.md.

/** Micro-dollars per dollar. */
export const MICROS_PER_USD = 1_000_000;

/**
 * What determines a call's cost in a unit.
 * - count: the call costs exactly one.
 * - occupancy: the call or its session occupies one, until it ends.
 * - input: the input of a model call.
 * - output: the output of a model call, and possibly its input too.
 * - time: the call's duration.
 * - argument: an argument of a tool call.
 */
type Measure = 'count' | 'occupancy' | 'input' | 'output' | 'time' | 'argument';

type UnitRow<Reason = string> = {
  /** The position in a cost vector, or undefined if each limit has a separate amount (see argument-sum.ts). */
  readonly index: number | undefined;
  readonly label: {
    /** The name in the Backpressure object and over gRPC. It includes the denomination. */
    readonly wire: string;
    /** The plural name in sentences. */
    readonly words: string;
    /** The singular name in the web UI, or '' to show only the number. */
    readonly noun: string;
    /** The quota unit that draft-ietf-httpapi-ratelimit-headers registers, if any. */
    readonly registered?: string;
  };
  /** The number of steps in an amount of 1 in a policy. */
  readonly scale: number;
  /** The reason of a denial by a limit that is not a budget. */
  readonly reason: Reason;
  readonly measure: Measure;
  /** Set if a limit in this unit is meant for tools, even if it names none. */
  readonly targetsTools?: true;
};

const ROWS = {
  Requests: {
    index: 0,
    label: { wire: 'requests', words: 'requests', noun: 'call', registered: 'requests' },
    scale: 1,
    reason: 'REQUEST_RATE_EXCEEDED',
    measure: 'count',
  },
  ToolCalls: {
    index: 1,
    label: { wire: 'tool_calls', words: 'tool calls', noun: 'tool call' },
    scale: 1,
    reason: 'TOOL_RATE_EXCEEDED',
    measure: 'count',
    targetsTools: true,
  },
  InputTokens: {
    index: 2,
    label: { wire: 'input_tokens', words: 'input tokens', noun: 'input token' },
    scale: 1,
    reason: 'TOKEN_RATE_EXCEEDED',
    measure: 'input',
  },
  OutputTokens: {
    index: 3,
    label: { wire: 'output_tokens', words: 'output tokens', noun: 'output token' },
    scale: 1,
    reason: 'TOKEN_RATE_EXCEEDED',
    measure: 'output',
  },
  TotalTokens: {
    index: 4,
    label: { wire: 'total_tokens', words: 'total tokens', noun: 'token' },
    scale: 1,
    reason: 'TOKEN_RATE_EXCEEDED',
    measure: 'output',
  },
  ComputeSeconds: {
    index: 5,
    label: { wire: 'compute_ms', words: 'compute seconds', noun: 'second' },
    scale: 1_000,
    reason: 'COMPUTE_RATE_EXCEEDED',
    measure: 'time',
    targetsTools: true,
  },
  Concurrency: {
    index: 6,
    label: {
      wire: 'concurrency',
      words: 'concurrent calls',
      noun: 'call',
      registered: 'concurrent-requests',
    },
    scale: 1,
    reason: 'CONCURRENCY_EXCEEDED',
    measure: 'occupancy',
  },
  Sessions: {
    index: 7,
    label: { wire: 'sessions', words: 'active sessions', noun: 'session' },
    scale: 1,
    reason: 'SESSIONS_EXCEEDED',
    measure: 'occupancy',
  },
  USD: {
    index: 8,
    label: { wire: 'cost_micros', words: 'dollars', noun: 'dollar' },
    scale: MICROS_PER_USD,
    reason: 'SPEND_RATE_EXCEEDED',
    measure: 'output',
  },
  ArgumentSum: {
    index: undefined,
    label: { wire: 'argument_micros', words: 'sum of an argument', noun: '' },
    scale: 1_000_000,
    reason: 'SUM_RATE_EXCEEDED',
    measure: 'argument',
  },
} as const satisfies Record<string, UnitRow>;

type Rows = typeof ROWS;
export type Unit = keyof Rows;
export type VectorUnit = { [Name in Unit]: Rows[Name]['index'] extends number ? Name : never }[Unit];

/** The names, scale, denial reason and traits of each unit. */
export const UNIT_TABLE: Readonly<Record<Unit, UnitRow<Rows[Unit]['reason']>>> = ROWS;

/** All units, in the order of the table. */
export const UNITS = Object.keys(ROWS) as readonly Unit[];

/** The units that have a position in a cost vector. */
export const VECTOR_UNITS = UNITS.filter((unit): unit is VectorUnit => ROWS[unit].index !== undefined);

/** Position of a unit in a cost vector. */
export const UNIT_INDEX = Object.fromEntries(
  VECTOR_UNITS.map((unit) => [unit, ROWS[unit].index]),
) as Readonly<Record<VectorUnit, number>>;

/** The units that only model calls consume. Their amounts are parsed from the request and the response. */
export const METERED_UNITS = measuredBy('input', 'output');

/** The units for which a call first reserves an estimate. The actual usage is charged when the call ends. */
export const ESTIMATED_UNITS = measuredBy('input', 'output', 'time');

function measuredBy(...measures: readonly Measure[]): ReadonlySet<Unit> {
  return new Set(UNITS.filter((unit) => measures.includes(ROWS[unit].measure)));
}

/** The cost vector positions for token counts that include cache reads. */
export const WITH_CACHE_READS = { InputTokens: 9, TotalTokens: 10 } as const;

/** The positions of METERED_UNITS in a cost vector. */
export const METERED_POSITIONS: readonly number[] = [
  UNIT_INDEX.InputTokens,
  UNIT_INDEX.OutputTokens,
  UNIT_INDEX.TotalTokens,
  UNIT_INDEX.USD,
  ...Object.values(WITH_CACHE_READS),
];

/**
 * Sidecars send amounts to owners by position, so a new position must go at the end. The wire format has room for 32
 * (COST_BLOCK in lib/wire/report-message.ts).
 */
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
