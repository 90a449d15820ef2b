// Modules that most processes never use are loaded when one of their exports is first read. The sources import them as usual.

import { basename } from 'node:path';
import type { Plugin } from 'rolldown';

/** The packages and the files that load lazily, by the name of their entry in the bundle. */
export const LATE_MODULES = {
  cel: '@marcbachmann/cel-js',
  momoa: '@humanwhocodes/momoa',
  pino: 'pino',
  tldts: 'tldts',
  toml: 'toml-eslint-parser',
  'published-prices': 'core/prices/list/published-data.ts',
  'overlay-prices': 'core/prices/list/overlay-data.ts',
  'catalog-prices': 'core/prices/list/catalog-data.ts',
  'listed-price': 'core/prices/list/listed-price.ts',
  'unicode-width': 'cli/command/unicode-width.ts',
};

/**
 * Maps each import specifier to the bundle entry of its lazily loaded module. Files are imported from their own folder.
 */
const LATE_ENTRIES = new Map(
  Object.entries(LATE_MODULES).map(([entry, name]) => [
    name.endsWith('.ts') ? `./${basename(name)}` : name,
    entry,
  ]),
);

/** Matches rolldown's import of an external module. */
const IMPORT = /^let ([\w$]+) = (require\("[^"]+"\));$/gm;

/**
 * A plugin for CommonJS bundles that loads Node's built-in modules and LATE_MODULES lazily, provided that the code only
 * reads their exports by name.
 */
export const ON_FIRST_USE: Plugin = {
  name: 'on-first-use',
  resolveId: {
    filter: { id: new RegExp(`^(?:${[...LATE_ENTRIES.keys()].join('|')})$`) },
    handler(source, importer) {
      const entry = LATE_ENTRIES.get(source);
      return importer === undefined ? null : { id: `./${entry}.cjs`, external: 'absolute' };
    },
  },
  // Line numbers do not change, so no source map is needed.
  renderChunk: (code) => ({ code: withLateImports(code), map: null }),
};

/**
 * Replaces imports with lazy proxies. The first read replaces the proxy with the module, so later reads have no
 * overhead.
 */
function withLateImports(code: string): string {
  return code.replace(IMPORT, (statement, variable: string, required: string) => {
    const asWhole = new RegExp(`(?<![\\w$.:"])${variable.replaceAll('$', '\\$')}(?![\\w$.])`, 'g');
    // The import itself is one match. Any other match passes the proxy on as a value, where it would never be replaced.
    if (code.match(asWhole)?.length !== 1) return statement;
    return `let ${variable} = new Proxy({}, { get: (_, name) => (${variable} = ${required})[name] });`;
  });
}
