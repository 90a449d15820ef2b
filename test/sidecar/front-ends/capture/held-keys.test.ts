import { expect, it } from 'vitest';
import { KEY_PLACEHOLDER } from '../../../../lib/agent-env/key-placeholder.ts';
import { routeCaptured } from '../../../../sidecar/front-ends/capture/captured-requests.ts';
import { HostTable } from '../../../../sidecar/front-ends/hosts/host-table.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import type { Messages } from '../../../../sidecar/transport/http1/request-handler.ts';
import { KeyedDispatcher } from '../../../../sidecar/upstream/keyed-dispatcher.ts';
import { openUpstreams } from '../../../../sidecar/upstream/upstream-table.ts';
import { SILENT } from '../../../silent-log.ts';
import { defaultSettings } from '../../defaults.ts';

it.each([
  ['openai', 'api.openai.com'],
  ['openai.1', 'gateway.test'],
  ['deepseek', 'api.deepseek.com'],
  ['moonshotai', 'api.moonshot.ai'],
])('injects the provider key for %s only into captured calls to %s', (address, meant) => {
  const settings = { ...defaultSettings(), providerKeys: new Map([[address, '/keys/openai']]) };
  const ofContainers = new Map([
    ['openai.1', new URL('https://gateway.test/v1')],
    ['openai.2', new URL('https://api.moonshot.ai/v1')],
  ]);
  const hosts = new HostTable(openUpstreams(settings, PROVIDERS, ofContainers, SILENT), {});
  const keyed = [
    'api.openai.com',
    'eu.api.openai.com',
    'gateway.test',
    'api.deepseek.com',
    'api.moonshot.ai',
  ].filter((name) => {
    const place = hosts
      .findCaptured('https', name)
      ?.route({ method: 'POST', path: '/v1/chat/completions' }, 'capture');
    return place?.kind !== 'denied' && place?.upstream.dispatcher instanceof KeyedDispatcher;
  });
  expect(keyed).toEqual([meant]);
});

it.each([
  ['/models', 'tunnel'],
  ['/user/balance', 'denied'],
])(
  'a captured request that is forwarded unread borrows the key only on a known route (GET %s: %s)',
  (target, kind) => {
    const settings = { ...defaultSettings(), providerKeys: new Map([['deepseek', '/keys/deepseek']]) };
    const hosts = new HostTable(openUpstreams(settings, PROVIDERS, new Map(), SILENT), {});
    const request = { method: 'GET', target, fields: ['authorization', `Bearer ${KEY_PLACEHOLDER}`] };
    // Routing reads only the head of the request.
    const { route } = routeCaptured(hosts.at(new URL('https://api.deepseek.com')), {
      request,
    } as unknown as Messages);
    expect(route.kind).toBe(kind);
  },
);
