// Finds out from a model request what is missing from its price.

import { isOpenWeight } from '../../../core/prices/model-names.ts';
import type { CostGap } from '../../call/cost-gap.ts';
import type { MeteredModelCall } from '../../protocol/meter/meter.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import type { Upstream } from '../../upstream/upstream.ts';

/** Matches OpenAI's search models. They have a fee for each call, which no price list has. */
const SEARCH_MODEL = /^gpt-.*-search-(?:preview|api)/;

type ModelCall = {
  readonly model: string;
  readonly hasUnpricedFee: boolean | undefined;
  readonly fields: Fields;
};

/** Whether nothing identifies the upstream as a paid service: it is local or uses plain HTTP, and has no declared API. */
export function mayBeSelfHosted({ seller, host }: Upstream): boolean {
  return seller === undefined && host === undefined;
}

/** Returns what is missing from the call's price; undefined if nothing is. */
export function costGapOf(
  upstream: Upstream,
  { model, hasUnpricedFee, fields }: ModelCall,
  metered: MeteredModelCall,
): CostGap | undefined {
  const { seller, service } = upstream;
  if (seller?.billing === 'time' || seller?.billing === 'reported') return undefined;
  if (metered.isPriceGuessed && mayBeSelfHosted(upstream) && isOpenWeight(model)) return 'seller';
  const hasFeeHeader = service.feeHeader !== undefined && fieldValue(fields, service.feeHeader) !== undefined;
  return hasUnpricedFee || hasFeeHeader || SEARCH_MODEL.test(model) ? 'fee' : undefined;
}
