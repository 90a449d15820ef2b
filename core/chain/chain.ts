// All buckets that one call must pass.

import { FIRST_SUM, KNOWN_LEARNED, KNOWN_STRICT, LEARNED, STRICT } from '../call/cost.ts';
import { METERED_UNITS } from '../call/unit.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Restriction } from '../policy/restriction.ts';

/** The buckets of one call, parallel arrays over its rules. */
export type Chain = {
  /** The chain that this one was taken out of; undefined for one that is whole. */
  readonly whole: Chain | undefined;
  readonly rules: readonly LimitRule[];
  readonly slots: Int32Array;
  /** The unit that each rule counts, as a position in a cost vector. */
  readonly unitAt: Uint8Array;
  /** Where each rule finds its charge and its known cost in a CallCost. */
  readonly chargeAt: Uint16Array;
  readonly knownAt: Uint16Array;
  /** Slots of enforced limits that get units back when calls end: concurrency limits and budgets. */
  readonly freedByEnds: readonly number[];
  /** Positions of rules that count how long a call runs. */
  readonly timed: readonly number[];
  /** Positions of budgets with a pace. */
  readonly paced: readonly number[];
  /** Positions of rules that count sessions. */
  readonly sessions: readonly number[];
  /** Positions of rules that sum an argument. They read a cost that `withSums` has made for this chain. */
  readonly sums: readonly number[];
  /** Positions of rules whose buckets are at an owner. */
  readonly shared: readonly number[];
  /** Positions of enforced strict rules that count output: the cap of a call may be lowered for them. */
  readonly capped: readonly number[];
  /** Positions of enforced rules that allow nothing (limit or maximum 0): whatever costs their unit is forbidden. */
  readonly zeros: readonly number[];
  /** The same of Shadow rules. */
  readonly shadowZeros: readonly number[];
  /** The restriction that refuses this call whatever the levels are; undefined when none does. */
  readonly forbiddenBy: Restriction | undefined;
  /** The restriction that would refuse it if it were enforced. */
  readonly shadowForbiddenBy: Restriction | undefined;
};

/** The buckets of these rules, as a whole chain. No tool rule forbids it. */
export function createChain(rules: readonly LimitRule[], slots: ArrayLike<number>): Chain {
  const sums = positionsOf(rules, ({ unit }) => unit === 'ArgumentSum');
  const placesBy = (placeOf: (rule: LimitRule) => number): Uint16Array =>
    new Uint16Array(
      rules.map((rule, at) => (sums.includes(at) ? FIRST_SUM + sums.indexOf(at) : placeOf(rule))),
    );
  return {
    whole: undefined,
    rules,
    slots: new Int32Array(slots),
    unitAt: new Uint8Array(rules.map(({ unitIndex }) => unitIndex)),
    chargeAt: placesBy(chargeAtOf),
    knownAt: placesBy(knownAtOf),
    freedByEnds: positionsOf(rules, isFreedByEnds).map((at) => slots[at] as number),
    timed: positionsOf(rules, ({ unit }) => unit === 'ComputeSeconds'),
    paced: positionsOf(rules, ({ headStartPercent }) => headStartPercent !== undefined),
    sessions: positionsOf(rules, ({ unit }) => unit === 'Sessions'),
    sums,
    shared: positionsOf(rules, ({ shared }) => shared),
    capped: positionsOf(rules, (rule) => !rule.shadow && rule.reserve === 'Strict' && countsOutput(rule)),
    zeros: positionsOf(rules, (rule) => !rule.shadow && allowsNothing(rule)),
    shadowZeros: positionsOf(rules, (rule) => rule.shadow && allowsNothing(rule)),
    forbiddenBy: undefined,
    shadowForbiddenBy: undefined,
  };
}

/** A whole chain without the buckets at these positions. */
export function chainWithout(whole: Chain, positions: readonly number[]): Chain {
  const isKept = (_: unknown, at: number): boolean => !positions.includes(at);
  const { forbiddenBy, shadowForbiddenBy } = whole;
  const part = createChain(whole.rules.filter(isKept), whole.slots.filter(isKept));
  return { ...part, whole, forbiddenBy, shadowForbiddenBy };
}

/** The whole chain of a call that the rules with these ids have counted already. One that allows nothing by now stays. */
export function chainUncounted(chain: Chain, counted: readonly string[]): Chain {
  const positions = positionsOf(chain.rules, (rule) => counted.includes(rule.id) && !allowsNothing(rule));
  return { ...chainWithout(chain, positions), whole: undefined };
}

/** Where a CallCost says what a rule charges. */
export function chargeAtOf({ reserve, unitIndex }: LimitRule): number {
  return (reserve === 'Strict' ? STRICT : LEARNED) + unitIndex;
}

/** Where it says what the call certainly costs under that rule. */
export function knownAtOf(rule: LimitRule): number {
  return knownBlockOf(rule) + rule.unitIndex;
}

function positionsOf(rules: readonly LimitRule[], has: (rule: LimitRule) => boolean): number[] {
  const positions: number[] = [];
  for (const [at, rule] of rules.entries()) if (has(rule)) positions.push(at);
  return positions;
}

/**
 * Under a strict limit a call must fit whatever it may cost: its caller can bound that. How long a tool will run nobody
 * can.
 */
function knownBlockOf({ reserve, strict, unit }: LimitRule): number {
  if (strict && METERED_UNITS.has(unit)) return STRICT;
  return reserve === 'Strict' ? KNOWN_STRICT : KNOWN_LEARNED;
}

function countsOutput({ unit }: LimitRule): boolean {
  return unit !== 'InputTokens' && METERED_UNITS.has(unit);
}

function isFreedByEnds({ shape, shadow }: LimitRule): boolean {
  return !shadow && (shape.windowMs === 0 || shape.calendar !== undefined);
}

function allowsNothing({ shape }: LimitRule): boolean {
  return shape.capacity === 0 || (shape.windowMs > 0 && shape.limit === 0);
}
