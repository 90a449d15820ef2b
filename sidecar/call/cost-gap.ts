// Decides what the records say about a call whose cost Flyball cannot fully price. It never changes what limits are
// charged. See design/adr/0081-unknown-costs.md.

import type { Metering } from '../../core/call/cost.ts';
import type { Chain } from '../../core/chain/chain.ts';
import type { SettledCall } from './call-observer.ts';

/**
 * What is missing from the price of a call that is metered.
 * - fee: the provider may bill more than the tokens, such as the time of a container.
 * - seller: the server may be self-hosted, so the price of the model at a hosting provider may not apply.
 */
export type CostGap = 'fee' | 'seller';

/** What was known about a call's cost when it was allowed, and the limits that it was charged to. */
export type CostKnowledge = {
  readonly metering: Metering;
  readonly gap: CostGap | undefined;
  readonly chain: Chain;
};

type RecordedCost = Partial<Pick<SettledCall, 'spendMicros' | 'byModel' | 'isCostUnknown'>>;

type Settled = Pick<SettledCall, 'usage' | 'spendMicros' | 'byModel' | 'status' | 'isDeferred'>;

const UNKNOWN_COST: RecordedCost = { isCostUnknown: true };

/** Returns the fields of `settled` to replace before it is recorded; undefined if its cost is known as it is. */
export function toRecordedCost(settled: Settled, known: CostKnowledge): RecordedCost | undefined {
  const { usage, spendMicros, status, isDeferred } = settled;
  const { metering, gap } = known;
  if (metering === 'free-unreadable') return { spendMicros: spendMicros ?? 0 };
  const hasRun = usage !== undefined || (status > 0 && status < 300);
  if (!hasRun) return undefined;
  // A job's own report says whether it had a price.
  if (metering !== 'complete' && spendMicros === undefined) return isDeferred ? undefined : UNKNOWN_COST;
  if (gap === 'seller' && !isDeferred) return withoutHostedPrice(settled, known.chain);
  return gap === 'fee' ? UNKNOWN_COST : undefined;
}

function withoutHostedPrice({ byModel }: Settled, chain: Chain): RecordedCost | undefined {
  // What a dollar limit was charged must stay in the records, or they would not add up to its usage.
  if ((chain.whole ?? chain).rules.some(({ unit }) => unit === 'USD')) return undefined;
  return {
    ...UNKNOWN_COST,
    spendMicros: undefined,
    byModel: byModel?.map((part) => ({ ...part, spendMicros: undefined })),
  };
}
