// The cost of a call for images, audio or video. Its request shows that cost, so nothing has to be learned.

import type { Sold, Usage } from '../call/usage.ts';
import type { Price } from './price.ts';

/** An amount that a call is expected to use, and the most that is reserved for it. */
export type Quoted<Amount> = {
  readonly expected: Amount;
  readonly most: Amount;
  /** One sentence on why the call may use even more, with the fix. Absent if `most` is a bound. */
  readonly whyUnbounded?: string | undefined;
};

/** What a request would buy. Models of one API are sold in different ways, so the model's price chooses. */
export type Quote = {
  /** Absent if the answer will report no tokens. */
  readonly tokens?: Quoted<Usage> | undefined;
  /** Absent if the API sells no units, or their number will stay unknown. */
  readonly sold?: Quoted<Sold> | undefined;
  /** The answer may have a report for each of several results. Otherwise its first report is the whole usage. */
  readonly hasSeveralReports?: boolean;
  /** One sentence on why the cost is unknown if the model is sold in neither way, with the fix. */
  readonly why?: string | undefined;
};

export const NO_TOKENS: Usage = { inputTokens: 0, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };

/** A quote as it applies to one model. */
export type Purchase = Quoted<Usage> & {
  /** No tokens are counted. Unless the answer reports other units, the call costs `most`. */
  readonly isWithoutTokens: boolean;
};

/** What a call buys from a model with this price. Undefined if that cannot be known. */
export function purchaseOf({ tokens, sold, why }: Quote, price: Price | undefined): Purchase | undefined {
  const isByUnit = sold !== undefined && price?.unitMicros?.[sold.expected.unit] !== undefined;
  const counted = price?.isWithoutTokens ? undefined : tokens;
  if (counted !== undefined && !isByUnit) return { ...counted, isWithoutTokens: false };
  if (sold === undefined || (!isByUnit && why !== undefined)) return undefined;
  return {
    expected: { ...(counted?.expected ?? NO_TOKENS), sold: sold.expected },
    most: { ...(counted?.most ?? NO_TOKENS), sold: sold.most },
    whyUnbounded: sold.whyUnbounded ?? counted?.whyUnbounded,
    isWithoutTokens: counted === undefined,
  };
}

/** The quote of units whose number the request fixes. */
export function exactly(sold: Sold): Quoted<Sold> {
  return { expected: sold, most: sold };
}
