// Computes a provisional charge for a call whose usage is not known yet, and finds the buckets to charge.

import { bucketOfCall } from '../budgets/budget-name.ts';
import type { Call } from '../call/call.ts';
import { type CallCost, KNOWN_LEARNED, LEARNED, maxCostOf, STRICT } from '../call/cost.ts';
import {
  type CostVector,
  METERED_POSITIONS,
  METERED_UNITS,
  UNIT_INDEX,
  WITH_CACHE_READS,
} from '../call/unit.ts';
import type { Usage } from '../call/usage.ts';
import type { ModelGroup } from '../decide/model-groups.ts';
import { actualOf } from '../decide/settlement.ts';
import { isDurable } from '../key/durable-usage.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { JobCharge } from './job.ts';

/** One reservation of a call, and the rules that it has charged. */
export type ReservedPart = {
  readonly call: Call;
  readonly cost: CallCost;
  readonly rules: readonly LimitRule[];
  readonly group: ModelGroup | undefined;
};

/**
 * The progress of a running call. `used` is its usage so far, and `held` is the amount that it currently reserves under
 * learned limits.
 */
export type CallProgress = { readonly used: CostVector; readonly held: CostVector };

/**
 * Computes the provisional charge: for each unit, the highest amount that any limit has reserved. Every limit is
 * charged that amount, so a later correction need not know how an owner clamped its reservation. A learned estimate is
 * capped at the smallest budget, so that it cannot cause debt by itself, but is never below the call's known cost.
 * Shadow limits never affect the charge to an enforced limit.
 */
export function toEstimate(parts: readonly ReservedPart[], progress?: CallProgress): CostVector {
  const estimate = actualOf({ kind: 'counted' });
  const highest = (at: number): number => Math.max(...parts.map(({ cost }) => cost[at] ?? 0));
  for (const at of METERED_POSITIONS) {
    const rules = parts.flatMap((part) => part.rules.filter(({ unitIndex }) => unitIndex === at));
    const enforced = rules.filter(({ shadow }) => !shadow);
    const capacities = enforced.flatMap(({ shape }) => (shape.calendar === undefined ? [] : shape.capacity));
    // A job can outlive its reservation, and with it the margin that covers its maximum cost.
    const expected = enforced.some(({ assumeMaxCost }) => assumeMaxCost === 'Always')
      ? Math.max(...parts.map(({ cost }) => maxCostOf(cost, at)))
      : highest(LEARNED + at);
    const reserved = (enforced.length > 0 ? enforced : rules).some(({ reserve }) => reserve === 'Strict')
      ? highest(STRICT + at)
      : Math.min(Math.max(expected, progress?.held[at] ?? 0), ...capacities);
    estimate[at] = Math.max(reserved, highest(KNOWN_LEARNED + at), progress?.used[at] ?? 0);
  }
  return estimate;
}

/**
 * The buckets that a correction applies to. Rates that refill within a minute are excluded, because they recover before
 * the correction arrives.
 */
export function toCharges(parts: readonly ReservedPart[]): JobCharge[] {
  return parts.flatMap(({ call, rules, group }) =>
    rules
      .filter(({ unit, shape }) => METERED_UNITS.has(unit) && isDurable(shape))
      .map((rule) => ({
        bucket: bucketOfCall(rule, call),
        unitIndex: rule.unitIndex,
        group: group && { models: group.models, globs: group.globs },
      })),
  );
}

/** The tokens and micro-dollars of an estimate, for reports. */
export function fromEstimate(estimate: CostVector): { readonly usage: Usage; readonly spendMicros: number } {
  const amountAt = (at: number): number => estimate[at] ?? 0;
  const inputTokens = amountAt(UNIT_INDEX.InputTokens);
  return {
    usage: {
      inputTokens,
      cacheReadTokens: Math.max(0, amountAt(WITH_CACHE_READS.InputTokens) - inputTokens),
      cacheWriteTokens: 0,
      outputTokens: amountAt(UNIT_INDEX.OutputTokens),
    },
    spendMicros: amountAt(UNIT_INDEX.USD),
  };
}
