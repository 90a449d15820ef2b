// The providers that sell a model, for `flyball prices MODEL`.

import { abbreviateList } from '../../core/common/abbreviate-list.ts';
import type { PriceBook } from '../../core/prices/list/price-book.ts';
import type { UnpricedModels } from '../../sidecar/protocol/meter/prices.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';

const SELLERS = PROVIDERS.filter(({ sellerAt }) => sellerAt !== undefined);
type SellingProvider = (typeof SELLERS)[number];

const MAX_NAMED = 8;
const ADD_PRICE = 'add it with --prices (docs/reference/files.md#price-table)';

/** The provider in `PROVIDER/MODEL`; undefined if the word does not start with one. */
export function sellerIn(word: string): SellingProvider | undefined {
  return SELLERS.find(({ name }) => word.startsWith(`${name}/`));
}

/** Says how calls are counted for a `MODEL` or `PROVIDER/MODEL` that has no price, and what to do. */
export function explainMissingPrice(
  word: string,
  book: PriceBook,
  unpriced: UnpricedModels,
  wallMs: number,
): string {
  const quoted = JSON.stringify(word);
  const seller = sellerIn(word);
  if (unpriced !== 'deny' && seller !== undefined && reportsCost(seller))
    return `no price is known for ${quoted}, but ${seller.name} reports the cost of each call: limits in dollars reserve an estimate, then charge that cost. For a better estimate, ${ADD_PRICE}`;
  const names = seller
    ? []
    : SELLERS.map(({ name }) => name).filter((name) => book.find(word, name)?.at(wallMs) !== undefined);
  if (names.length === 0)
    return `no price is known for ${quoted}, and limits in dollars deny it: run flyball prices update, or ${ADD_PRICE}`;
  // Short names keep the line short.
  const named = names.toSorted((a, b) => a.length - b.length);
  return `the price of ${quoted} depends on its provider: write PROVIDER/MODEL, such as ${JSON.stringify(`${named[0]}/${word}`)}. It has a price at ${abbreviateList(named, MAX_NAMED)}`;
}

function reportsCost({ catalog, url, sellerAt }: SellingProvider): boolean {
  return catalog?.reportsCost ?? (url !== undefined && sellerAt?.(url).billing === 'reported');
}
