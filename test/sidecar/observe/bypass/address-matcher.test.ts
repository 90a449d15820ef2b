// Tests which connection addresses are evidence of a bypass.

import { describe, expect, it } from 'vitest';
import { AddressMatcher, type DnsResolver } from '../../../../sidecar/observe/bypass/address-matcher.ts';
import { toPodRoutes } from '../../../../sidecar/observe/bypass/destinations.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { openUpstreams } from '../../../../sidecar/upstream/upstream-table.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { defaultSettings } from '../../defaults.ts';

const clock = useVirtualTime();

const [SERVICE, INGRESS, CDN] = ['10.96.0.7', '10.96.0.8', '203.0.113.9'];

const ADDRESSES: Readonly<Record<string, string>> = {
  llm: SERVICE,
  'llm.models': SERVICE,
  'llm.models.svc': SERVICE,
  'llm.models.svc.cluster.local.': SERVICE,
  'alias.models.svc': INGRESS,
  'llm.corp.example': INGRESS,
  'api.openai.com': CDN,
  'router.example': CDN,
};

const REVERSE: Readonly<Record<string, string>> = {
  [SERVICE]: 'llm.models.svc.cluster.local',
  [INGRESS]: 'nginx.ingress.svc.cluster.local',
  [CDN]: 'router.example',
};

function routesOf(configured: Readonly<Record<string, string>>, httpsProxy = '') {
  const urls = new Map(Object.entries(configured).map(([name, url]) => [name, new URL(url)]));
  const { upstreams } = openUpstreams(defaultSettings(), PROVIDERS, urls, console);
  return toPodRoutes([...upstreams.values()], PROVIDERS, { httpsProxy, httpProxy: '', noProxy: '' });
}

function openBook(
  configured: Readonly<Record<string, string>>,
  names: Partial<DnsResolver> = {},
  proxy = '',
) {
  const asked: string[] = [];
  const addressesOf = async (host: string): Promise<readonly string[]> => {
    asked.push(host);
    if (/^[\d.]+$/.test(host)) return [host];
    return [ADDRESSES[host] ?? (await Promise.reject(new Error('ENOTFOUND')))];
  };
  const nameOf = async (address: string): Promise<string> => REVERSE[address] ?? '';
  const { destinations } = routesOf(configured, proxy);
  const book = new AddressMatcher(destinations, { addressesOf, nameOf, ...names }, clock);
  const judge = async (address: string, port: number): Promise<string> =>
    (await book.judge([{ address, port }])).map((each) => `${each.certainty} ${each.upstream}`).join();
  return { judge, asked };
}

describe('bypass matching', () => {
  it.each([
    [
      'to a Service that is the upstream',
      { 'openai.1': 'http://llm.models.svc/v1' },
      SERVICE,
      80,
      'sure openai',
    ],
    ['to that Service by its short name', { openai: 'http://llm/v1' }, SERVICE, 80, 'sure openai'],
    [
      'to that Service by name and namespace',
      { anthropic: 'https://llm.models' },
      SERVICE,
      443,
      'sure anthropic',
    ],
    [
      'to that Service by its fully qualified name',
      { mail: 'http://llm.models.svc.cluster.local.' },
      SERVICE,
      80,
      'sure mail',
    ],
    ['to an upstream configured by IP address', { openai: `https://${CDN}/v1` }, CDN, 443, 'sure openai'],
    [
      'to an upstream on a custom port',
      { openai: 'http://llm.corp.example:4000/v1' },
      INGRESS,
      4_000,
      'sure openai',
    ],
    ['to an Anthropic address', {}, '160.79.105.255', 443, 'sure anthropic'],
    ['to an Anthropic address over IPv6', {}, '2607:6bc0::10', 443, 'sure anthropic'],
    [
      'to an Anthropic address while a gateway is configured',
      { anthropic: 'http://llm' },
      '160.79.104.10',
      443,
      'sure anthropic',
    ],
    ['to the CDN in front of OpenAI', {}, CDN, 443, 'hint openai'],
    ['to that CDN while a gateway is configured', { openai: 'http://llm/v1' }, CDN, 443, 'hint openai'],
    ['to a public upstream', { gemini: 'https://router.example' }, CDN, 443, 'hint gemini'],
    [
      'to an ingress in front of the upstream',
      { openai: 'https://llm.corp.example/v1' },
      INGRESS,
      443,
      'hint openai',
    ],
    ['to a Service that is an alias', { openai: 'http://alias.models.svc/v1' }, INGRESS, 80, 'hint openai'],
    [
      'to a server that hosts the upstream under one path',
      { openai: 'http://llm/team/v1' },
      SERVICE,
      80,
      'hint openai',
    ],
    ['to another port of the upstream', { openai: 'http://llm/v1' }, SERVICE, 443, ''],
    ["to the network adjacent to Anthropic's", {}, '160.79.106.0', 443, ''],
    ['to a server in the pod', { mail: 'http://127.0.0.1:9000' }, '127.0.0.1', 9_000, ''],
  ])('classifies a connection %s', async (...[, configured, address, port, judged]) => {
    expect(await openBook(configured).judge(address, port)).toBe(judged);
  });

  it('does not count a connection to an HTTP proxy as a bypass, even if the proxy is also the upstream', async () => {
    const { judge } = openBook({ openai: 'http://llm:3128/v1' }, {}, 'llm:3128');
    expect(await judge(SERVICE, 3_128)).toBe('');
  });

  it("treats a connection to an upstream's former address as a possible bypass for ten minutes", async () => {
    let address = SERVICE;
    const { judge } = openBook({ mail: 'http://mail.example:9000' }, { addressesOf: async () => [address] });
    const judged = [await judge(SERVICE, 9_000)];
    address = INGRESS;
    for (const atMs of [30_000, 600_001]) {
      clock.advance(atMs - clock.nowMs());
      judged.push(await judge(SERVICE, 9_000));
    }
    expect(judged).toEqual(['sure mail', 'hint mail', '']);
  });
});

describe('DNS lookups', () => {
  it("are made only for upstreams on the connection's port, at most once every 30 s", async () => {
    const { judge, asked } = openBook({ openai: 'http://llm/v1', 'openai.1': 'http://llm/v1' });
    await judge(CDN, 5_432);
    expect(asked).toEqual([]);
    await judge(CDN, 80);
    await judge(CDN, 80);
    expect(asked).toEqual(['llm']);
  });

  it('do not block matching when a lookup hangs', async () => {
    let lookups = 0;
    const { judge } = openBook({}, { addressesOf: () => new Promise(() => lookups++) });
    const judged = await Promise.all([judge('160.79.104.10', 443), judge(CDN, 443)]);
    expect([judged, lookups]).toEqual([['sure anthropic', ''], 1]);
  });
});

it("treats in-pod gateways and HTTP proxies, but not tool servers, as relays for the sidecar's calls", () => {
  const configured = { anthropic: 'http://localhost:4000', mail: 'http://127.0.0.1:9000' };
  expect(routesOf(configured, 'socks5h://[::1]:1080').proxyPorts).toEqual([1_080, 4_000]);
});
