// The prices of the catalog's providers. They have a module of their own, which the bundle loads on first use.

import prices from '../data/catalog.json' with { type: 'json' };

/** `CatalogPrices` by provider name. In the bundle, each access parses them again. */
export const CATALOG_PRICES: Readonly<Record<string, unknown>> = prices;
