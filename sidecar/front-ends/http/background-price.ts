// Prices the usage of a background response from the stored job. This lets a process compute the price without having
// seen the request.

import type { OtherModel } from '../../../core/call/other-models.ts';
import { isPlausible } from '../../../core/call/plausible-usage.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { isMap, listOf, mapOf } from '../../../core/common/plain-value.ts';
import type { Job } from '../../../core/jobs/job.ts';
import { CallPricing } from '../../protocol/meter/call-pricing.ts';
import type { MeteredUsage } from '../../protocol/meter/meter.ts';
import type { PriceSource } from '../../protocol/meter/prices.ts';
import type { CallFacts, RequestFacts, Seller } from '../../protocol/protocol.ts';
import type { ServedByHeaders } from '../../protocol/served-usage.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { NO_FACTS } from './caller.ts';

/**
 * The additional inputs needed to price a call, apart from its model, seller and usage. They are stored with the job.
 */
export type PricedBy = Pick<CallFacts, 'otherModels' | 'imageModel'> & { readonly isRegional: boolean };

type PriceContext = {
  readonly prices: PriceSource;
  readonly seller: Seller | undefined;
  /** The model and tier, read from the headers of the response that reported the usage. */
  readonly served: ServedByHeaders | undefined;
};

/** Returns the pricing inputs, or undefined unless the request starts a background response. */
export function toPricedBy(
  facts: CallFacts,
  request: Pick<RequestFacts, 'background' | 'isRegional'>,
  upstream: Pick<Upstream, 'isRegional'>,
): PricedBy | undefined {
  if (!request.background) return undefined;
  const { otherModels, imageModel } = facts;
  return { otherModels, imageModel, isRegional: request.isRegional ?? upstream.isRegional };
}

/** Prices a background response. Returns undefined if its usage is implausible. */
export function priceResponse(
  { calls: [{ caller, details }], startedMs }: Job,
  usage: Usage,
  { prices, seller, served }: PriceContext,
): MeteredUsage | undefined {
  if (!isPlausible(usage)) return undefined;
  const stored = mapOf(details);
  const others = listOf(stored.otherModels).filter(isOtherModel);
  const facts = {
    ...NO_FACTS,
    model: caller.model,
    otherModels: others.length === 0 ? undefined : others,
    imageModel: toOptionalString(stored.imageModel),
  };
  const request = {
    stream: false,
    background: true,
    body: undefined,
    isRegional: stored.isRegional === true,
  };
  const atStart: PriceSource = { of: (model, call) => prices.of(model, call), wallMs: () => startedMs };
  const pricing = new CallPricing(atStart, facts, { ...request, seller });
  return pricing.toMeteredUsage({ ...usage, ...(served ?? parseServed(stored.served)) });
}

function parseServed(data: unknown): ServedByHeaders {
  const { model, tier } = mapOf(data);
  return { ...(typeof model === 'string' && { model }), ...(typeof tier === 'string' && { tier }) };
}

function isOtherModel(data: unknown): data is OtherModel {
  return isMap(data) && typeof data.model === 'string' && typeof data.role === 'string';
}

function toOptionalString(data: unknown): string | undefined {
  return typeof data === 'string' ? data : undefined;
}
