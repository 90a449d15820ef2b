// Meters a call whose request shows what it buys: images, speech, a transcript or a video.

import { createModelCost, createRequestCost } from '../../core/call/cost.ts';
import { countedTokens, wholeInputTokens } from '../../core/call/counted-tokens.ts';
import type { Usage } from '../../core/call/usage.ts';
import type { Price } from '../../core/price/price.ts';
import { NO_TOKENS, type Purchase, purchaseOf, type Quote } from '../../core/price/quote.ts';
import type { CallPricing } from './call-pricing.ts';
import type { MeteredModelCall, MeteredUse } from './meter.ts';

const NO_USE: MeteredUse = { usage: NO_TOKENS, tokens: countedTokens(NO_TOKENS), spendMicros: 0 };

/**
 * Every limit reserves the most that the call can cost, because such calls are few and dear. A call that ends without a
 * report is charged that too: the provider finishes an image even if its client has left.
 */
export function openQuotedCall(
  quote: Quote,
  price: Price | undefined,
  pricing: CallPricing,
): MeteredModelCall {
  const purchase = purchaseOf(quote, price);
  const most = purchase === undefined ? { ...NO_USE, spendMicros: undefined } : pricing.toUse(purchase.most);
  const toReported = (usage: Usage): MeteredUse => {
    const sold = purchase?.most.sold && (usage.sold ?? purchase.most.sold);
    // A report in units that the model is not sold by says nothing about its cost.
    const isInOtherUnits = sold === undefined && usage.sold !== undefined && wholeInputTokens(usage) === 0;
    return isInOtherUnits ? most : pricing.toUse({ ...usage, sold });
  };
  return {
    ...(purchase === undefined
      ? { cost: createRequestCost(), metering: 'unreadable', why: quote.why }
      : toTerms(purchase, pricing.toUse(purchase.expected), most)),
    reported: (usage) => ({ use: toReported(usage), error: undefined }),
    progress: () => ({ used: NO_USE, held: most }),
    guessed: (_outputBytes, cut) => (cut === undefined || quote.hasSeveralReports ? most : toReported(cut)),
  };
}

type Terms = Omit<MeteredModelCall, 'reported' | 'progress' | 'guessed'>;

function toTerms({ whyUnbounded, isWithoutTokens }: Purchase, expected: MeteredUse, most: MeteredUse): Terms {
  const isExact = isWithoutTokens && whyUnbounded === undefined;
  const known = isExact ? most : NO_USE;
  const spend =
    most.spendMicros === undefined
      ? undefined
      : {
          learned: most.spendMicros,
          strict: most.spendMicros,
          typical: expected.spendMicros ?? 0,
          knownLearned: known.spendMicros ?? 0,
          knownStrict: most.spendMicros,
        };
  const tokens = { learned: most.tokens, strict: most.tokens, typical: expected.tokens, known: known.tokens };
  return {
    cost: createModelCost({ ...tokens, outputBounded: true }, spend),
    metering: spend === undefined ? 'without-price' : 'complete',
    isPriceGuessed: most.isPriceGuessed,
    isExact,
    isWithoutTokens,
    isUnbounded: whyUnbounded !== undefined,
    why: whyUnbounded,
  };
}
