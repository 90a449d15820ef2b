// Tests the catalog's providers in a sidecar: their routes, their prices, and conflicts with users' upstream names.

import { expect, it, onTestFinished } from 'vitest';
import { describePlainUpstreams } from '../../../../cli/local-sidecar/environment.ts';
import { HostTable } from '../../../../sidecar/front-ends/hosts/host-table.ts';
import { catalogProtocol } from '../../../../sidecar/protocol/catalog/protocol.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { openUpstreams } from '../../../../sidecar/upstream/upstream-table.ts';
import { startInternet } from '../../../cli/capture/internet.ts';
import { sendCall } from '../../../send-call.ts';
import { SILENT } from '../../../silent-log.ts';
import { defaultSettings } from '../../defaults.ts';
import { policyOf, startGoverned } from '../../governed.ts';

const named = (name: string, url: string, api?: string) =>
  new Map([[name, Object.assign(new URL(url), api && { api })]]);

function open(upstreams = new Map()) {
  const table = openUpstreams({ ...defaultSettings(), upstreams }, PROVIDERS, new Map(), SILENT);
  onTestFinished(table.close);
  const hosts = new HostTable(table, {});
  const captured = (url: string) => {
    const { host, pathname } = new URL(url);
    const place = hosts.findCaptured('https', host)?.route({ method: 'POST', path: pathname }, 'capture');
    return place !== undefined && 'rest' in place ? place.upstream : undefined;
  };
  return { ...table, captured };
}

it.each([
  ['/api/paas/v4/chat/completions', 'metered'],
  ['/beta/completions', 'metered'],
  ['/anthropic/v1/messages', 'metered'],
  ['/inference/google/v1beta/models/gemini-2.5-flash:streamGenerateContent', 'metered'],
  ['/v1/images/generations', 'lazy'],
  ['/anthropic/v1/messages/count_tokens', 'free'],
  ['/v1/threads/t1/messages', undefined],
  ['/v1/async-jobs/files', undefined],
  ['/v1/messages/batches', undefined],
])('recognizes POST %s as %s', (path, kind) => {
  expect(catalogProtocol.route('POST', path)?.kind).toBe(kind);
});

it('creates a default upstream on demand, except for a host that also serves unrelated APIs', () => {
  const { upstreams, catalog } = open();
  expect(upstreams.has('together')).toBe(false);
  expect(catalog.get('together')).toMatchObject({
    origin: 'https://api.together.xyz',
    seller: { name: 'together' },
  });
  expect(
    ['cloudflare', 'databricks', 'elevenlabs', 'constructor'].flatMap((name) => catalog.get(name) ?? []),
  ).toEqual([]);
});

it("governs unknown write requests under a provider's base URL, and all writes to a provider that the user configured", () => {
  const urls = [
    'https://api.perplexity.ai/v1/sonar',
    'https://api.minimax.io/v1/t2a_v2',
    'https://api.cline.bot/api/v1/tasks',
  ];
  expect(urls.map(open().captured).map(Boolean)).toEqual([true, false, false]);
  expect(open(named('minimax', 'https://api.minimax.io', 'minimax')).captured(urls[1] ?? '')?.name).toBe(
    'minimax',
  );
});

it('distinguishes providers on the same host by path', () => {
  const { captured } = open();
  const paths = [
    '/api/paas/v4/chat/completions',
    '/api/coding/paas/v4/chat/completions',
    '/api/anthropic/v1/messages',
  ];
  expect(paths.map((path) => captured(`https://api.z.ai${path}`)?.name)).toEqual([
    'zai',
    'zai-coding-plan',
    'zai',
  ]);
});

it("leaves a user's upstream unchanged if it shares a provider's name, and still governs that provider", () => {
  const own = named('echo', 'https://tools.test/echo');
  const { upstreams, catalog, captured } = open(own);
  expect([upstreams.get('echo')?.service, catalog.get('echo')]).toEqual([OTHER_SERVICE, undefined]);
  expect(captured('https://echo.tracerml.ai/v1/chat/completions')?.name).toBe('echo.tracerml.ai');
  expect(describePlainUpstreams(own)).toBe('');
});

it.each([
  ['deepseek', undefined],
  ['deepseek', 'openai'],
  ['cheap', 'openai'],
])(
  "preserves the name and API of a user's upstream at a provider's host (name: %s, API: %s)",
  (name, api) => {
    const { upstreams, captured } = open(named(name, 'https://api.deepseek.com/v1', api));
    const upstream = captured('https://api.deepseek.com/v1/chat/completions');
    expect([upstream?.name, upstream?.service]).toEqual([name, upstreams.get(name)?.service]);
    expect(upstream?.service).toBe(PROVIDERS.find((each) => each.name === api) ?? OTHER_SERVICE);
  },
);

it("applies a provider's prices when OpenAI's base URL points at it", () => {
  const { upstreams } = open(named('openai', 'https://api.together.xyz/v1'));
  expect(upstreams.get('openai')?.seller).toEqual({ name: 'together', billing: 'list' });
});

it("forwards $FLYBALL_URL/NAME to that provider's host, and explains how to price an unknown model", async () => {
  const internet = await startInternet();
  onTestFinished(internet.close);
  const before = process.env.HTTPS_PROXY;
  process.env.HTTPS_PROXY = internet.proxyUrl;
  const governed = await startGoverned({
    policies: policyOf(['{name: usd, unit: USD, budget: {limit: "1.00", period: Total}}']),
    settings: { upstreamCa: internet.caFile, unpricedModels: 'deny' },
  }).finally(() => {
    if (before === undefined) delete process.env.HTTPS_PROXY;
    else process.env.HTTPS_PROXY = before;
  });
  onTestFinished(governed.close);
  const ask = (model: string) =>
    sendCall(
      `${governed.url}/alibaba-cn/compatible-mode/v1/chat/completions`,
      { model, max_tokens: 5, messages: [{ role: 'user', content: 'hi' }] },
      { authorization: 'Bearer key' },
    );
  expect((await ask('qwen-plus')).status).toBe(200);
  expect(internet.seen).toContain('POST dashscope.aliyuncs.com/compatible-mode/v1/chat/completions');
  const denied = await ask('no-such-model');
  expect(denied.headers.get('flyball-reason')).toBe('MODEL_WITHOUT_PRICE');
  expect(await denied.text()).toContain('(--prices). See docs/reference/files.md#price-table.');
});
