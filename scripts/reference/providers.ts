// The provider table, for docs/reference/providers.md.

import { builtInSites } from '../../core/providers/built-in.ts';
import { CATALOG, type CatalogProvider } from '../../core/providers/catalog.ts';
import { GOVERNED_CATALOG } from '../../core/providers/names.ts';
import { code, type Sections, table, unique } from './markdown.ts';

const REGION = /(?:[a-z]{2,4}(?:-[a-z]+)+-\d|^[a-z]+-[a-z]+\d+(?=-aiplatform)|[a-z\d]+(?=\.models\.ai))/;

const list = (items: readonly string[] = []): string => items.map(code).join(', ');

const toRow = ({ name, urls, keys }: CatalogProvider): string[] => [code(name), list(urls), list(keys)];

export const PROVIDER_SECTIONS: Sections = {
  'built-in': table(
    ['name', 'hosts'],
    builtInSites().map(({ apis, hosts }) => [
      list(unique(apis.map(([name]) => name))),
      list(unique(hosts.map((host) => host.replace(REGION, 'REGION')))),
    ]),
  ),
  catalog: table(['name', 'base URLs', 'key variables'], GOVERNED_CATALOG.map(toRow)),
  reported: table(
    ['name', 'hosts', 'key variables'],
    CATALOG.filter((provider) => !GOVERNED_CATALOG.includes(provider)).map(toRow),
  ),
};
