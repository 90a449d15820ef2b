// The dollars of a call before it runs, from its token estimate.

import type { OutputPrice, SpendEstimate } from '../call/cost.ts';
import type { InputTokens } from '../call/counted-tokens.ts';
import { knownStrictOutput, type TokenEstimate } from '../call/token-estimate.ts';
import type { Usage } from '../call/usage.ts';
import { costMicros } from './bill.ts';
import type { Price } from './price-table.ts';

/** What is known of how a call will be served. */
export type Service = Pick<Usage, 'tier' | 'isRegional'>;

/**
 * Micro-dollars of an estimate. `learned` takes the expected input at its plain price, and what is expected from a cache at
 * that of caches. `strict` takes every input token at the dearest of the input prices, since any of them may turn out to be
 * written to a cache for an hour. The known ones take them at the cheapest, since any may turn out to be read from one; `knownStrict` has the whole output cap
 * where it is a fact. A tier that is dearer than the standard one may be busy, and the call be served as any other: so the
 * known ones leave it out.
 */
export function spendOf(price: Price, estimate: TokenEstimate, service: Service = {}): SpendEstimate {
  const { learned, strict, known, typical } = estimate;
  const dearest = dearestOf(price);
  const cheapest = price.cachedInputMicrosPerMTok < price.inputMicrosPerMTok ? cached : plain;
  const isDear = (price.tierInputMicrosPerMTok.get(service.tier ?? '') ?? 0) > price.inputMicrosPerMTok;
  const least = isDear ? { isRegional: service.isRegional } : service;
  return {
    learned: costMicros(price, expected(typical, learned.output, service)),
    typical: costMicros(price, expected(typical, typical.output, service)),
    strict: costMicros(price, dearest(strict.input, strict.output, service)),
    knownLearned: costMicros(price, cheapest(known.input, known.output, least)),
    knownStrict: costMicros(price, cheapest(known.input, knownStrictOutput(estimate), least)),
  };
}

/** What an estimate costs at most under strict limits: its input, and a million tokens of output. */
export function strictPriceOf(price: Price, { strict }: TokenEstimate, service: Service = {}): OutputPrice {
  const dearest = dearestOf(price);
  const inputMicros = costMicros(price, dearest(strict.input, 0, service));
  const outputMicrosPerMTok = costMicros(price, dearest(strict.input, 1e6, service)) - inputMicros;
  return { inputMicros, outputMicrosPerMTok };
}

/** Which input costs the most: any of it may turn out to be written to a cache for an hour. */
function dearestOf(price: Price): typeof plain {
  return price.hourCacheWriteMicrosPerMTok > price.inputMicrosPerMTok ? written : plain;
}

/** These make the same fields in the same order, without spreads: each call passes here four times. */
function expected(
  { input, cacheReads }: InputTokens,
  outputTokens: number,
  { tier, isRegional }: Service,
): Usage {
  return {
    inputTokens: input,
    cacheReadTokens: cacheReads,
    cacheWriteTokens: 0,
    outputTokens,
    hourCacheWriteTokens: 0,
    tier,
    isRegional,
  };
}

function plain(tokens: number, outputTokens: number, service: Service): Usage {
  return expected({ input: tokens, cacheReads: 0 }, outputTokens, service);
}

function cached(tokens: number, outputTokens: number, service: Service): Usage {
  return expected({ input: 0, cacheReads: tokens }, outputTokens, service);
}

function written(tokens: number, outputTokens: number, { tier, isRegional }: Service): Usage {
  return {
    inputTokens: 0,
    cacheReadTokens: 0,
    cacheWriteTokens: tokens,
    outputTokens,
    hourCacheWriteTokens: tokens,
    tier,
    isRegional,
  };
}
