// Classifies every route in the official SDKs. When an SDK update adds routes, decide what they cost, and record that
// with `make generate` and `REWRITE=1`.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { SDK_ROUTES } from '../../../scripts/sdk-routes.ts';
import { BUILT_IN_PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { routeOf } from '../../../sidecar/protocol/route.ts';
import { UNMETERED_ROUTES } from '../../../sidecar/protocol/unmetered-routes.ts';
import { expectGolden } from '../../golden-file.ts';

const PAGE = readFileSync(new URL('../../../docs/reference/routes.md', import.meta.url), 'utf8');
const READ = /^(?:GET|DELETE) /;

/** Finding fewer routes means that an SDK now declares them in an unrecognized way. */
const LEAST_ROUTES: Readonly<Record<string, number>> = {
  openai: 300,
  anthropic: 200,
  gemini: 70,
  vertex: 20,
  azure: 10,
  bedrock: 11,
  groq: 15,
  ollama: 14,
};

const kinds = BUILT_IN_PROVIDERS.map((provider) => ({
  name: provider.name,
  routes: [...new Set(SDK_ROUTES[provider.name]?.routes())].map((route) => {
    const [method = '', path = ''] = route.split(' ');
    return { route, kind: routeOf(provider, method, path).kind };
  }),
}));

describe.each(kinds)('the official SDK of $name', ({ name, routes }) => {
  const paid = routes.filter(({ kind }) => kind !== 'free' && kind !== 'report');

  it('is not charged for reads and deletes', () => {
    expect(routes.length).toBeGreaterThanOrEqual(LEAST_ROUTES[name] ?? 1);
    expect(paid.filter(({ route }) => READ.test(route))).toEqual([]);
  });

  it('has all of its paid routes listed in docs/reference/routes.md', () => {
    const section = PAGE.split('\n## ').find((text) => text.startsWith(`${name}\n`)) ?? '';
    expect(paid.filter(({ route }) => !section.includes(`| \`${route}\` |`))).toEqual([]);
  });
});

it('the explanation for each unmetered route fits in a denial without truncation', () => {
  expect(UNMETERED_ROUTES.filter(({ why }) => `The limit counts OutputTokens. ${why}`.length > 200)).toEqual(
    [],
  );
});

it('a write route is treated as free only if it is known to be free', () => {
  const lines = kinds.flatMap(({ name, routes }) =>
    routes
      .filter(({ route, kind }) => kind === 'free' && !READ.test(route))
      .map(({ route }) => `${name} ${route}\n`),
  );
  expectGolden(import.meta.url, 'free-routes.txt', lines.sort().join(''));
});
