// Finds out from a model request what is missing from its price.

import { LEARNED } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import { isOpenWeight } from '../../../core/prices/model-names.ts';
import type { CostGap } from '../../call/cost-gap.ts';
import type { MeteredModelCall } from '../../protocol/meter/meter.ts';
import type { CallFacts, RequestFacts } from '../../protocol/protocol.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import type { Upstream } from '../../upstream/upstream.ts';

/** Matches OpenAI's search models. They have a fee for each call, which no price list has. */
const SEARCH_MODEL = /^gpt-.*-search-(?:preview|api)/;

/** Matches OpenRouter's names that turn on a web search, or that name a preset. */
const WITH_PLUGINS = /:online(?::|$)|@preset\//i;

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

/** Whether the call is estimated at $0 because its model is free, although the provider may bill a fee for it. */
export function mayCostOnlyFees(
  { seller }: Upstream,
  { model, otherModels = [], isUnbounded }: CallFacts,
  { hasExtensions, hasUnpricedFee }: Pick<RequestFacts, 'hasExtensions' | 'hasUnpricedFee'>,
  metered: MeteredModelCall | undefined,
): boolean {
  if (metered?.cost[LEARNED + UNIT_INDEX.USD] !== 0 || seller?.billing === 'time') return false;
  const hasPluginName = [{ model }, ...otherModels].some((each) => WITH_PLUGINS.test(each.model));
  return hasPluginName || [isUnbounded, hasExtensions, hasUnpricedFee].includes(true);
}
