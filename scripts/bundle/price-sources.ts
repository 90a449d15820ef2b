// The projects whose data is in the built-in price list. Bundling removes the comments that credit them.

import { readFileSync } from 'node:fs';
import type { BundledPackage } from './bundled-packages.ts';

const DATA_FILES = ['core/prices/list/published-data.ts', 'core/prices/list/overlay-data.ts'];
const LICENSES_PAGE = 'docs/reference/third-party-licenses.md';

/** Name and version are those that `make prices` wrote into each file. The notices are those of the manual. */
export function findPriceSources(): BundledPackage[] {
  const terms = extract(LICENSES_PAGE, /^## The MIT licence\n\n([^#]+)/m);
  return DATA_FILES.map((file) => {
    const [name = '', version = ''] = extract(file, /^\/\/ Written by `make prices` from (\S+ \S+)/).split(
      ' ',
    );
    const copyright = extract(
      LICENSES_PAGE,
      new RegExp(`^\\| \\[${name}\\]\\S+ \\| (Copyright .+?) \\|`, 'm'),
    );
    return { registry: 'pypi', name, version, license: 'MIT', notices: [`${copyright}\n\n${terms}`] };
  });
}

function extract(file: string, pattern: RegExp): string {
  const [, found] = pattern.exec(readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8')) ?? [];
  if (found === undefined)
    throw new Error(`${file} must match ${pattern}: the licence notices are made from it`);
  return found;
}
