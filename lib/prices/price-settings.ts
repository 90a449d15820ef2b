// The setting for price updates. It is the same for a standalone sidecar and for a replica.

import { credentialUrls, url } from '../runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../runtime/settings.ts';

/** Where genai-prices publishes its data. */
export const PUBLISHED_PRICES_URL =
  'https://raw.githubusercontent.com/pydantic/genai-prices/main/prices/new_data/v2/data.json';

export const PRICE_SETTINGS = {
  pricesUrl: {
    flag: '--prices-url',
    env: 'FLYBALL_PRICES_URL',
    parser: credentialUrls(url(PUBLISHED_PRICES_URL)),
    doc: 'Fetch new list prices from here once a day; by default nothing is fetched. A control plane fetches for all its sidecars. See docs/guides/prices.md#update-prices.',
  },
} as const satisfies SettingsTable;

export type PriceSettings = SettingsOf<typeof PRICE_SETTINGS>;
