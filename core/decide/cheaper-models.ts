// Chooses a cheaper model to replace the requested one, under budgets with `cheaperModels`.

import type { Denial } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { CheaperModel } from '../policy/policy.ts';
import { matchesGlob } from '../policy/value/glob.ts';
import type { Price } from '../prices/price.ts';

/** A `cheaperModels` entry that matches the call's model, with the budget that lists it. */
export type ModelOffer = CheaperModel & {
  readonly rule: LimitRule;
  /**
   * The percentage of the budget that is spent, as an integer. It excludes units that open calls may refund. It is
   * undefined while only the budget's owner knows the value.
   */
  readonly spentPercent: number | undefined;
};

/** A model substitution for a call. In Shadow mode, the substitution is recorded but not applied. */
export type ModelChange = {
  readonly from: string;
  readonly to: string;
  /** The policy as `namespace/name`, and the name of the budget in it. */
  readonly policy: string;
  readonly limit: string;
  /**
   * The entry's threshold. If spending is below it, the substitution happened because the budget denied the call with a
   * more expensive model.
   */
  readonly fromSpentPercent: number;
  /** The percentage of the budget that is spent. Omitted if unknown. */
  readonly spentPercent?: number;
  readonly isShadow: boolean;
};

/** The capabilities that a replacement model must support to serve the call. */
export type ModelNeeds = {
  /** An upper bound, cached tokens included. */
  readonly inputTokens: number;
  /** The smallest output cap that the provider accepts for this request. */
  readonly leastOutputTokens: number;
  readonly tier: string | undefined;
};

/**
 * Returns the `cheaperModels` entries that match the model, sorted by descending `fromSpentPercent`. Ties stay in
 * policy order.
 */
export function offersFor(
  model: string,
  rules: readonly LimitRule[],
  spentPercentAt: (at: number) => number | undefined,
): ModelOffer[] {
  const offers = rules.flatMap((rule, at) => {
    const entries = rule.cheaperModels?.filter(({ replace }) => matchesGlob(replace, model)) ?? [];
    const spentPercent = entries.length === 0 ? undefined : spentPercentAt(at);
    return entries.map((entry) => ({ ...entry, rule, spentPercent }));
  });
  return offers.sort((a, b) => b.fromSpentPercent - a.fromSpentPercent);
}

/** True if the budget's spending is known to have reached the offer's threshold. */
export function isDue({ spentPercent = 0, fromSpentPercent }: ModelOffer): boolean {
  return spentPercent >= fromSpentPercent;
}

/**
 * The cheaper models offered by the budgets that denied the call, regardless of their thresholds. Sorted by ascending
 * `fromSpentPercent`.
 */
export function offersInsteadOf({ violations }: Denial, offers: readonly ModelOffer[]): ModelOffer[] {
  const denies = ({ namespace, policy: name, limit: own, shadow }: LimitRule): boolean =>
    !shadow &&
    violations.some(
      ({ policy, limit }) => policy.namespace === namespace && policy.name === name && limit === own,
    );
  return offers.filter(({ rule }) => denies(rule)).sort((a, b) => a.fromSpentPercent - b.fromSpentPercent);
}

/** True if `price` is lower than `than` for input or output, and higher for neither. */
export function isCheaper(price: Price, than: Price): boolean {
  const input = price.inputMicrosPerMTok - than.inputMicrosPerMTok;
  const output = price.outputMicrosPerMTok - than.outputMicrosPerMTok;
  return input <= 0 && output <= 0 && input + output < 0;
}

/**
 * Whether a replacement model can serve a call that was written for the requested model. `price` and `requested` are
 * the two models' entries in the price table.
 */
export function canTake(price: Price, requested: Price, needs: ModelNeeds): boolean {
  const { inputTokens, leastOutputTokens, tier = '' } = needs;
  const { maxInputTokens = inputTokens, maxOutputTokens = leastOutputTokens } = price;
  // Input that fits the requested model also fits a model with an equal window, whatever the estimate is.
  const hasRoom =
    inputTokens <= maxInputTokens || maxInputTokens >= (requested.maxInputTokens ?? inputTokens);
  const hasTier = price.tiers.has(tier) || !requested.tiers.has(tier);
  return hasRoom && hasTier && leastOutputTokens <= maxOutputTokens;
}
