// Which model answers in place of the one that a call asks for, under budgets with `cheaperModels`.

import type { Denial } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { CheaperModel } from '../policy/policy.ts';
import { matchesGlob } from '../policy/value/glob.ts';
import type { Price } from '../price/price-table.ts';

/** An entry for the model of a call, in one of its budgets. */
export type ModelOffer = CheaperModel & {
  readonly rule: LimitRule;
  /** Whole percent of the budget, without what open calls may give back; undefined while only its owner knows. */
  readonly spentPercent: number | undefined;
};

/** A call gets another model, or would without Shadow. */
export type ModelChange = {
  readonly from: string;
  readonly to: string;
  /** `namespace/name`, and the name of the budget in it. */
  readonly policy: string;
  readonly limit: string;
  /** Of the entry. Where less is spent, the budget had denied the call a dearer model. */
  readonly fromSpentPercent: number;
  /** Left out where it is not known. */
  readonly spentPercent?: number;
  readonly isShadow: boolean;
};

/** What a model must be able to take. */
export type ModelNeeds = {
  /** At most, cached or not. */
  readonly inputTokens: number;
  /** The least cap that the provider takes with the rest of the request. */
  readonly leastOutputTokens: number;
  readonly tier: string | undefined;
};

/** The entries of these rules for a model: the highest `fromSpentPercent` first, equal ones as they are written. */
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

/** Is its share of the budget known to be spent? */
export function isDue({ spentPercent = 0, fromSpentPercent }: ModelOffer): boolean {
  return spentPercent >= fromSpentPercent;
}

/** The offers of the budgets that deny a call, whatever is spent: the lowest `fromSpentPercent` first. */
export function offersInsteadOf({ violations }: Denial, offers: readonly ModelOffer[]): ModelOffer[] {
  const denies = ({ namespace, policy: name, limit: own, shadow }: LimitRule): boolean =>
    !shadow &&
    violations.some(
      ({ policy, limit }) => policy.namespace === namespace && policy.name === name && limit === own,
    );
  return offers.filter(({ rule }) => denies(rule)).sort((a, b) => a.fromSpentPercent - b.fromSpentPercent);
}

/** Does one of input and output cost less, and neither more? */
export function isCheaper(price: Price, than: Price): boolean {
  const input = price.inputMicrosPerMTok - than.inputMicrosPerMTok;
  const output = price.outputMicrosPerMTok - than.outputMicrosPerMTok;
  return input <= 0 && output <= 0 && input + output < 0;
}

/** False where the price table shows that a model cannot take a call which was made for the one of `asked`. */
export function canTake(price: Price, asked: Price, needs: ModelNeeds): boolean {
  const { inputTokens, leastOutputTokens, tier = '' } = needs;
  const { maxInputTokens = inputTokens, maxOutputTokens = leastOutputTokens } = price;
  // What fits the model that was asked for fits one that takes as much, whatever the estimate says.
  const hasRoom = inputTokens <= maxInputTokens || maxInputTokens >= (asked.maxInputTokens ?? inputTokens);
  const hasTier = price.tierInputMicrosPerMTok.has(tier) || !asked.tierInputMicrosPerMTok.has(tier);
  return hasRoom && hasTier && leastOutputTokens <= maxOutputTokens;
}
