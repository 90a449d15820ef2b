import { describe, expect, it } from 'vitest';
import { type RedirectedRequest, Redirects } from '../../../../sidecar/front-ends/http/redirects.ts';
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
  const redirects = new Redirects({ warn: (_message, fields) => warnings.push(fields) });
  const answer = (location: string, more: Partial<RedirectedRequest> = {}, target = TARGET) =>
    redirects.answer(
      { kind: 'model', method: 'POST', status: 307, location, ...more },
      { ...UPSTREAM, name: target.upstream },
      target,
    );
  const rewrite = (location: string, target = TARGET) => {
    const answered = answer(location, {}, target);
    return answered.kind === 'governed' ? answered.location : '';
  };
  return { warnings, redirects, answer, rewrite };
}

describe('a redirect', () => {
  it.each([
    ['/ai/v2/files', '/ai/v2/files'],
    ['more?c=d#e', '/ai/v1/more?c=d'],
    ['https://gateway.test/login', '/login'],
  ])(
    "is treated as part of the same call if it stays within the upstream's origin: %s",
    (location, pathAndQuery) => {
      const { redirects, rewrite, warnings } = createRedirects();
      const path = rewrite(location);
      expect(redirects.find(path)).toEqual({ ...TARGET, below: 'origin', pathAndQuery });
      expect(redirects.find(`${path}x`)).toBeUndefined();
      expect(warnings).toEqual([]);
    },
  );

  it.each(['https://storage.test/x?signature=1', 'http://gateway.test/ai/v1/files', 'http://['])(
    'fails a model call if it points elsewhere: %s',
    (location) => {
      for (const status of [301, 302, 303, 307, 308])
        for (const isAbsolute of [false, true])
          expect(createRedirects().answer(location, { status }, { ...TARGET, isAbsolute }).kind).toBe(
            'denied',
          );
    },
  );

  it.each([
    ['tool', 'POST', 307, '/send', 'denied'],
    ['tool', 'DELETE', 302, '/rows/1', 'denied'],
    ['tool', 'POST', 303, '/export', 'leaving'],
    ['tool', 'POST', 302, '/mcp', 'leaving'],
    ['tool', 'GET', 307, '/report', 'leaving'],
    ['tool', 'POST', 307, '/oauth/token', 'leaving'],
    ['tool', 'POST', 307, '/realms/a/protocol/openid-connect/auth/device', 'leaving'],
    ['tool', 'OPTIONS', 307, '/send', 'leaving'],
    ['other', 'GET', 302, '/v1/files/a/content', 'leaving'],
    ['other', 'POST', 307, '/v1/files', 'leaving'],
  ] as const)(
    'to another origin of a %s request: %s, %i at %s is %s',
    (...[kind, method, status, path, expected]) => {
      const answered = createRedirects().answer(
        'https://other.test/',
        { kind, method, status },
        { ...TARGET, path },
      );
      expect(answered.kind).toBe(expected);
    },
  );

  it('is logged once per upstream, without its path, if it points to another host', () => {
    const { answer, warnings } = createRedirects();
    for (const upstream of ['openai', 'openai', 'mail'])
      answer('https://storage.test/secret', {}, { ...TARGET, upstream });
    expect(warnings).toEqual(
      ['openai', 'mail'].map((upstream) => ({ upstream, origin: 'https://storage.test' })),
    );
  });

  it('is still matched to its call when many concurrent calls are redirected to the same location', () => {
    const { redirects, rewrite } = createRedirects();
    const first = rewrite('/x');
    for (let call = 0; call < 2_000; call++) rewrite('/x', { ...TARGET, agent: 'other' });
    expect(redirects.find(first)).toMatchObject({ agent: 'bot', pathAndQuery: '/x' });
  });

  it('is forgotten after a thousand newer redirects to other locations', () => {
    const { redirects, rewrite } = createRedirects();
    const paths = Array.from({ length: 1_001 }, (_, at) => rewrite(`/${at}`));
    expect(paths.map((path) => redirects.find(path) !== undefined).indexOf(true)).toBe(1);
  });
});
