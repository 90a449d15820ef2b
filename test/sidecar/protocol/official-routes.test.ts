// Every route that the official SDKs know, and what it is here. A new version of an SDK may bring new ones: the author
// of the update decides what they cost, and `REWRITE=1` writes that down.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { routeOf } from '../../../sidecar/protocol/route.ts';
import { expectGolden } from '../../golden-file.ts';

/** `METHOD /path` of every route that the SDK of a provider has, each once; `id` stands for what a caller writes. */
const ROUTES: Readonly<Record<string, () => readonly string[]>> = {
  openai: () => routesIn('openai'),
  anthropic: () => routesIn('@anthropic-ai/sdk'),
  gemini: googleRoutes,
};

/** As the SDKs write it: `this._client.post(path `/files/${id}`, …)`. Some lists are posted: `getAPIList(…, { method: 'post' })`. */
const CALL = /_client\s*\.(get|getAPIList|post|put|patch|delete)\(\s*(?:path\s*)?[`']([^`']+)[`']([^;]*)/g;

function routesIn(sdk: string): readonly string[] {
  const folder = fileURLToPath(new URL(`../../../node_modules/${sdk}/resources/`, import.meta.url));
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.mjs'),
  );
  const routes = files.flatMap((file) =>
    [...readFileSync(join(folder, file), 'utf8').matchAll(CALL)].map(
      ([, method = '', path = '', rest = '']) => {
        const listVerb = rest.includes("method: 'post'") ? 'POST' : 'GET';
        const verb = method === 'getAPIList' ? listVerb : method.toUpperCase();
        return `${verb} ${path.replace(/\?.*/, '').replaceAll(/\$\{[^}]*\}/g, 'id')}`;
      },
    ),
  );
  return [...new Set(routes)].sort();
}

/** As the SDK of Google writes it: `formatMap('{model}:generateContent', …)`, and `pathToFunc("/{api_version}/agents")`. */
const GOOGLE_CALL =
  /(?:formatMap\('|pathToFunc\(")([^'"?]+)[^'"]*['"]\)?[\s\S]{0,2500}?(?:httpMethod: '|method: ")([A-Z]+)/g;

const READ = /^(?:GET|DELETE) /;

/** What stands for more than one segment; of other names some are whole resources by themselves. */
const GOOGLE_NAMES: Readonly<Record<string, string>> = {
  '{model}': 'models/id',
  '{name}': 'cachedContents/id',
  '{name}:cancel': 'tunedModels/id/operations/id:cancel',
  '{models_url}': 'models',
  '{parent}': 'fileSearchStores/id',
  '{resourceName}': 'models/id',
  '{operationName}': 'models/id/operations/id',
  '{file_search_store_name}': 'fileSearchStores/id',
};

function googleRoutes(): readonly string[] {
  const file = new URL('../../../node_modules/@google/genai/dist/node/index.mjs', import.meta.url);
  const routes = [...readFileSync(file, 'utf8').matchAll(GOOGLE_CALL)].map(([, path = '', method = '']) => {
    const named = Object.entries(GOOGLE_NAMES)
      .toSorted(([a], [b]) => b.length - a.length)
      .reduce((text, [name, resource]) => text.replace(name, resource), path.replace(/^\//, ''))
      .replace(/\{api_version\}/, 'v1beta')
      .replaceAll(/\{[^}]*\}/g, 'id');
    return `${method} /${/^(?:upload\/)?v1beta\//.test(named) ? '' : 'v1beta/'}${named}`;
  });
  return [...new Set(routes)].sort();
}

describe.each(PROVIDERS)('the official SDK of $name', (provider) => {
  const kinds = (ROUTES[provider.name]?.() ?? []).map((route) => {
    const [method = '', path = ''] = route.split(' ');
    return { route, kind: routeOf(provider, method, path).kind };
  });

  it('reads and deletes for free', () => {
    const reads = kinds.filter(({ route }) => READ.test(route));
    expect(reads.length).toBeGreaterThan(30);
    expect(reads.filter(({ kind }) => kind !== 'free' && kind !== 'report')).toEqual([]);
  });

  it('posts what is known to be metered, free, or not readable', () => {
    const posts = kinds.filter(({ route }) => !READ.test(route));
    const lines = posts.map(({ route, kind }) => `${kind === 'unparsed' ? 'unreadable' : kind} ${route}\n`);
    expectGolden(import.meta.url, `routes-${provider.name}.txt`, lines.sort().join(''));
  });
});
