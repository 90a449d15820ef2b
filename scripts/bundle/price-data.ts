// The data files of the price list and the provider table: how they are bundled, and the projects that they come from.

import { readFileSync } from 'node:fs';
import type { Plugin } from 'rolldown';
import type { BundledPackage } from './bundled-packages.ts';

const LICENSES_PAGE = 'docs/reference/third-party-licenses.md';

const read = (file: string): string => readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8');

/** Bundles each provider's prices as a getter that parses them. A sidecar uses few of them. */
export const LAZY_PRICES: Plugin = {
  name: 'lazy-prices',
  load: {
    filter: { id: /core\/prices\/data\/(?:published|overlays|catalog)\.json$/ },
    handler(file) {
      const getters = Object.entries(JSON.parse(readFileSync(file, 'utf8'))).map(([id, value]) => {
        // A template literal needs no escapes for the many quotes of JSON.
        const text = JSON.stringify(value).replace(/[\\`$]/g, '\\$&');
        return `get ${JSON.stringify(id)}() { return JSON.parse(\`${text}\`); }`;
      });
      return { code: `export default {\n${getters.join(',\n')}\n};`, moduleType: 'js' };
    },
  },
};

/** Names and versions come from `make prices` and `make providers`, and licence notices from the manual. */
export function findDataSources(): BundledPackage[] {
  const terms = findInLicenses(/^## The MIT licence\n\n([^#]+)/m);
  const [ofPrices = {}, ofProviders = {}] = ['prices', 'providers'].map(
    (folder): Record<string, string> => JSON.parse(read(`core/${folder}/data/sources.json`)).versions,
  );
  return Object.entries({ ...ofProviders, ...ofPrices }).map(([name, version]) => {
    const copyright = findInLicenses(new RegExp(`^\\| \\[${name}\\]\\S+ \\| (Copyright .+?) \\|`, 'm'));
    // Use a generic purl: with the project's real one, a scanner would report the vulnerabilities of an agent whose
    // code is not included.
    const registry = name in ofPrices ? 'pypi' : 'generic';
    return { registry, name, version, license: 'MIT', notices: [`${copyright}\n\n${terms}`] };
  });
}

function findInLicenses(pattern: RegExp): string {
  const [, found] = pattern.exec(read(LICENSES_PAGE)) ?? [];
  if (found === undefined)
    throw new Error(`${LICENSES_PAGE} must match ${pattern}: the licence notices are made from it`);
  return found;
}
