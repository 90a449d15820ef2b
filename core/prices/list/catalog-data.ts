// The prices of the providers in the catalog. They are in a separate module so that the bundle can load them on first
// use.

import prices from '../data/catalog.json' with { type: 'json' };

/** The `CatalogPrices` of each provider, by name. In the bundled build, every access parses the data again. */
export const CATALOG_PRICES: Readonly<Record<string, unknown>> = prices;
