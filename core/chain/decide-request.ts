// One call to decide.

import type { Call } from '../call/call.ts';
import type { CallCost, Metering, OutputCap } from '../call/cost.ts';
import type { LimitRule } from '../policy/plan.ts';

/**
 * What is known of shared limits before a decision.
 *
 * - granted: their owners have set aside what the call asks of these rules. They are neither asked nor charged here. Those
 *   that are `alone` have no owner at the moment, and this process enforces them like its own.
 * - asked: an owner is asked for these rules. It decides by them alone, whatever they match.
 */
export type SharedTerms =
  | {
      readonly kind: 'granted';
      readonly rules: ReadonlySet<string>;
      readonly alone?: ReadonlySet<string>;
    }
  | { readonly kind: 'asked'; readonly rules: readonly string[]; readonly sums?: Sums | undefined };

export type DecideRequest = {
  readonly call: Call;
  /** Remembered until the call is settled: it must not change. */
  readonly cost: CallCost;
  readonly metering: Metering;
  /** Whoever sends the call can lower its cap. Left out: the cost is as it is. */
  readonly output?: OutputCap | undefined;
  /** The provider does more within the call than any cap bounds, such as running tools: no strict limit can be kept. */
  readonly isUnbounded?: boolean | undefined;
  /** The longest hold that the client's own deadline allows, in milliseconds. */
  readonly maxHoldMs: number;
  /** It is known when its client gives up: it may wait that long for open calls to end, where a limit does not say how long. */
  readonly isPatient?: boolean | undefined;
  /** Its client announces a deadline, or loses a denied call, or sleeps without a word: it may wait that long for anything. */
  readonly isHeldFirst?: boolean | undefined;
  /** The longest of these waits where a limit does not say how long, in milliseconds; left out: as long as the limit lets others. */
  readonly patienceMs?: number | undefined;
  /** Names the caller for its place in the line of the refused: the same caller, the same number. 32 bits. */
  callerHash(): number;
  /** Ids of the rules that counted this call when a model asked for it: they are neither asked nor charged. */
  readonly countedBy?: readonly string[] | undefined;
  readonly terms?: SharedTerms | undefined;
  /** The weight of its priority under a limit. Only owners say it: all calls of one sidecar have the same priority. */
  readonly weightUnder?: ((rule: LimitRule) => number) | undefined;
};

/** Millionths by the id of a rule: all that an owner hears of arguments. */
export type Sums = Readonly<Record<string, number>>;

/** What its party counts for among those who wait under this limit. */
export function weightOf({ weightUnder }: Pick<DecideRequest, 'weightUnder'>, rule: LimitRule): number {
  return weightUnder?.(rule) ?? 1;
}

/** How long a limit lets a client wait that is patient, or held first. What the limit itself says counts for everybody. */
export function patientWaitMs(
  { maxWaitMs, maxEndWaitMs }: Pick<LimitRule, 'maxWaitMs' | 'maxEndWaitMs'>,
  { patienceMs = Number.POSITIVE_INFINITY }: Pick<DecideRequest, 'patienceMs'>,
): number {
  return Math.max(maxWaitMs, Math.min(maxEndWaitMs, patienceMs));
}
