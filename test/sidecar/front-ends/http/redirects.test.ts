import { describe, expect, it } from 'vitest';
import { Redirects } from '../../../../sidecar/front-ends/http/redirects.ts';
import type { UpstreamTarget } from '../../../../sidecar/upstream/target.ts';

const UPSTREAM = {
  name: 'openai',
  origin: 'https://gateway.test',
  paths: { base: '/ai/v1', root: '/ai', origin: '' },
} as const;
const TARGET: UpstreamTarget = {
  kind: 'upstream',
  agent: 'bot',
  upstream: 'openai',
  address: 'openai',
  path: '/v1/files',
  below: 'base',
  pathAndQuery: '/files?a=b',
};

function createRedirects() {
  const warnings: unknown[] = [];
  return { warnings, redirects: new Redirects({ warn: (_message, fields) => warnings.push(fields) }) };
}

describe('a redirect', () => {
  it.each([
    ['/ai/v2/files', '/ai/v2/files'],
    ['more?c=d#e', '/ai/v1/more?c=d'],
    ['https://gateway.test/login', '/login'],
  ])("is treated as part of the same call if it stays within the upstream's origin: %s", (location, pathAndQuery) => {
    const { redirects, warnings } = createRedirects();
    const path = redirects.rewrite(location, UPSTREAM, TARGET);
    expect(redirects.find(path)).toEqual({ ...TARGET, below: 'origin', pathAndQuery });
    expect(redirects.find(`${path}x`)).toBeUndefined();
    expect(warnings).toEqual([]);
  });

  it.each([
    'https://storage.test/x?signature=1',
    'http://gateway.test/ai/v1/files',
    'http://[',
  ])('is forwarded unchanged if it points elsewhere: %s', (location) => {
    expect(createRedirects().redirects.rewrite(location, UPSTREAM, TARGET)).toBe(location);
  });

  it('is logged once per upstream, without its path, if it points to another host', () => {
    const { redirects, warnings } = createRedirects();
    for (const name of ['openai', 'openai', 'mail'])
      redirects.rewrite('https://storage.test/secret', { ...UPSTREAM, name }, TARGET);
    expect(warnings).toEqual(
      ['openai', 'mail'].map((upstream) => ({ upstream, origin: 'https://storage.test' })),
    );
  });

  it('is still matched to its call when many concurrent calls are redirected to the same location', () => {
    const { redirects } = createRedirects();
    const first = redirects.rewrite('/x', UPSTREAM, TARGET);
    for (let call = 0; call < 2_000; call++) redirects.rewrite('/x', UPSTREAM, { ...TARGET, agent: 'other' });
    expect(redirects.find(first)).toMatchObject({ agent: 'bot', pathAndQuery: '/x' });
  });

  it('is forgotten after a thousand newer redirects to other locations', () => {
    const { redirects } = createRedirects();
    const paths = Array.from({ length: 1_001 }, (_, at) => redirects.rewrite(`/${at}`, UPSTREAM, TARGET));
    expect(paths.map((path) => redirects.find(path) !== undefined).indexOf(true)).toBe(1);
  });
});
