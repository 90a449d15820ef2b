// A chain: the buckets of all limits that one call must pass.

import { FIRST_SUM, KNOWN_LEARNED, KNOWN_STRICT, LEARNED, STRICT } from '../call/cost.ts';
import { METERED_UNITS, UNIT_TABLE } from '../call/unit.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Restriction } from '../policy/restriction.ts';

/** The buckets of one call, as parallel arrays over its rules. A position (`at`) is an index into them. */
export type Chain = {
  /** If this chain contains only the locally decided buckets, this is the complete chain. Otherwise it is undefined. */
  readonly whole: Chain | undefined;
  readonly rules: readonly LimitRule[];
  readonly rows: Int32Array;
  /** The unit that each rule counts, as a position in a cost vector. */
  readonly unitAt: Uint8Array;
  /** For each rule, the CallCost indexes of the amount to charge and of the known minimum cost. */
  readonly chargeAt: Uint16Array;
  readonly knownAt: Uint16Array;
  /** The bucket rows that may regain units when calls end. These belong to enforced concurrency limits and budgets. */
  readonly freedByEnds: readonly number[];
  /** Positions of rules that count how long a call runs. */
  readonly timed: readonly number[];
  /** Positions of paced budgets. */
  readonly paced: readonly number[];
  /** Positions of budgets that keep margins for running calls. */
  readonly guarded: readonly number[];
  /** Positions of rules that count sessions. */
  readonly sessions: readonly number[];
  /**
   * Positions of rules that sum an argument. For these rules, the call's cost must first be extended with `withSums`.
   */
  readonly sums: readonly number[];
  /** Positions of shared rules. Their buckets are managed by an owner. */
  readonly shared: readonly number[];
  /**
   * Positions of the enforced strict rules that count output tokens. A call's output cap may be lowered to fit these
   * rules.
   */
  readonly capped: readonly number[];
  /** Positions of enforced rules with a limit or maximum of 0. They forbid every call that consumes their unit. */
  readonly zeros: readonly number[];
  /** Like `zeros`, for Shadow rules. */
  readonly shadowZeros: readonly number[];
  /** Positions of rules with a `keyProblem`. */
  readonly unkeyed: readonly number[];
  /** True if several members of a list claim share one overflow bucket. */
  readonly repeatsRow: boolean;
  /** The tool restriction that denies this call regardless of available capacity, if any. */
  readonly forbiddenBy: Restriction | undefined;
  /** Like `forbiddenBy`, for Shadow rules. */
  readonly shadowForbiddenBy: Restriction | undefined;
};

/** A complete chain of these rules, without tool restrictions. */
export function createChain(rules: readonly LimitRule[], rows: ArrayLike<number>): Chain {
  const sums = positionsOf(rules, ({ unit }) => unit === 'ArgumentSum');
  const indexesBy = (indexOf: (rule: LimitRule) => number): Uint16Array =>
    new Uint16Array(
      rules.map((rule, at) => (sums.includes(at) ? FIRST_SUM + sums.indexOf(at) : indexOf(rule))),
    );
  return {
    whole: undefined,
    rules,
    rows: new Int32Array(rows),
    unitAt: new Uint8Array(rules.map(({ unitIndex }) => unitIndex)),
    chargeAt: indexesBy(chargeAtOf),
    knownAt: indexesBy(knownAtOf),
    freedByEnds: positionsOf(rules, isFreedByEnds).map((at) => rows[at] as number),
    timed: positionsOf(rules, ({ unit }) => unit === 'ComputeSeconds'),
    paced: positionsOf(rules, ({ headStartPercent }) => headStartPercent !== undefined),
    guarded: positionsOf(rules, ({ assumeMaxCost }) => assumeMaxCost !== undefined),
    sessions: positionsOf(rules, ({ unit }) => unit === 'Sessions'),
    sums,
    shared: positionsOf(rules, ({ shared }) => shared),
    capped: positionsOf(rules, (rule) => !rule.shadow && rule.reserve === 'Strict' && countsOutput(rule)),
    zeros: positionsOf(rules, (rule) => !rule.shadow && allowsNothing(rule)),
    shadowZeros: positionsOf(rules, (rule) => rule.shadow && allowsNothing(rule)),
    unkeyed: positionsOf(rules, ({ keyProblem }) => keyProblem !== undefined),
    repeatsRow:
      rules.some(({ members }) => members !== undefined) && new Set(Array.from(rows)).size < rows.length,
    forbiddenBy: undefined,
    shadowForbiddenBy: undefined,
  };
}

/** Returns a partial chain that omits the buckets at these positions. */
export function chainWithout(whole: Chain, positions: readonly number[]): Chain {
  const isKept = (_: unknown, at: number): boolean => !positions.includes(at);
  const { forbiddenBy, shadowForbiddenBy } = whole;
  const part = createChain(whole.rules.filter(isKept), whole.rows.filter(isKept));
  return { ...part, whole, forbiddenBy, shadowForbiddenBy };
}

/**
 * Returns the complete chain, minus the rules that have already counted the call. A rule is kept anyway if its limit is
 * now 0.
 */
export function chainUncounted(chain: Chain, counted: readonly string[]): Chain {
  const positions = positionsOf(chain.rules, (rule) => counted.includes(rule.id) && !allowsNothing(rule));
  return { ...chainWithout(chain, positions), whole: undefined };
}

/**
 * Returns the positions that use the same bucket as an earlier position. Positions in `skipped` and rules with a limit
 * of 0 are never included.
 */
export function repeatedPositionsOf({ rules, rows }: Chain, skipped: readonly number[]): number[] {
  const seen = new Set<number>();
  return [...rules.keys()].filter((at) => {
    if (skipped.includes(at) || allowsNothing(rules[at] as LimitRule)) return false;
    const isRepeated = seen.has(rows[at] as number);
    seen.add(rows[at] as number);
    return isRepeated;
  });
}

/** The index in a CallCost of the amount that this rule charges. */
export function chargeAtOf({ reserve, unitIndex }: LimitRule): number {
  return (reserve === 'Strict' ? STRICT : LEARNED) + unitIndex;
}

/** Returns the CallCost index of the call's known minimum cost under this rule. */
export function knownAtOf(rule: LimitRule): number {
  return knownBlockOf(rule) + rule.unitIndex;
}

function positionsOf(rules: readonly LimitRule[], has: (rule: LimitRule) => boolean): number[] {
  const positions: number[] = [];
  for (const [at, rule] of rules.entries()) if (has(rule)) positions.push(at);
  return positions;
}

/**
 * Under a strict limit, a call's worst-case tokens and dollars must fit, because the caller can cap them. This does not
 * apply to compute time, because a caller cannot cap how long a tool runs.
 */
function knownBlockOf({ reserve, strict, unit }: LimitRule): number {
  if (strict && METERED_UNITS.has(unit)) return STRICT;
  return reserve === 'Strict' ? KNOWN_STRICT : KNOWN_LEARNED;
}

function countsOutput({ unit }: LimitRule): boolean {
  return UNIT_TABLE[unit].measure === 'output';
}

function isFreedByEnds({ shape, shadow }: LimitRule): boolean {
  return !shadow && (shape.windowMs === 0 || shape.calendar !== undefined);
}

function allowsNothing({ shape }: LimitRule): boolean {
  return shape.capacity === 0 || (shape.windowMs > 0 && shape.limit === 0);
}
