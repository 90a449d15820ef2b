import { readFileSync } from 'node:fs';
import { createServer as createProxy } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { gemini } from '../../../sidecar/protocol/gemini/protocol.ts';
import { openai } from '../../../sidecar/protocol/openai/protocol.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { openUpstreams } from '../../../sidecar/upstream/upstream-table.ts';
import { createCertificate } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { SILENT } from '../../silent-log.ts';
import { defaultSettings } from '../defaults.ts';
import { chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf, startGoverned } from '../governed.ts';

const POLICIES = policyOf(['{name: calls, unit: Requests, rates: [{limit: 100, window: 1h}]}']);

let governed: Governed | undefined;
afterEach(async () => {
  await governed?.close();
  governed = undefined;
});

describe('an upstream', () => {
  it.each([
    ['oai', 'https://api.openai.com/v1', 'name it openai'],
    ['claude', 'https://api.anthropic.com', 'name it anthropic'],
  ])(
    'is rejected if it points at a known provider under another name (%s), since its tokens would not be counted',
    async (name, url, text) => {
      const start = startGoverned({
        policies: POLICIES,
        settings: { upstreams: new Map([[name, new URL(url)]]) },
      });
      await expect(start).rejects.toThrow(text);
    },
  );

  it.each([
    ['google', '', gemini],
    // Gemini's host serves both APIs.
    ['openai', '/v1beta/openai', openai],
  ])("is still accepted at Gemini's host for backward compatibility: %s", async (name, path, protocol) => {
    const url = new URL(`https://generativelanguage.googleapis.com${path}`);
    const { upstreams, close } = openUpstreams(defaultSettings(), PROVIDERS, new Map([[name, url]]), SILENT);
    expect(upstreams.get(name)?.service.protocol).toBe(protocol);
    await close();
  });

  it.each(['/openai.1/v1/chat/completions', '/upstream/openai.1/v1/chat/completions'])(
    "uses a provider's limits and error format if it is an additional address of that provider: %s",
    async (path) => {
      governed = await startGoverned({
        policies: policyOf([
          '{name: calls, match: {upstreams: [openai]}, unit: Requests, rates: [{limit: 1, window: 744h}]}',
        ]),
        upstreams: { 'openai.1': path.startsWith('/upstream') ? '' : '/v1' },
      });
      const { url } = governed;
      const body = JSON.stringify(chatBody({}));
      const ask = (to: string): Promise<Response> => sendCall(url + to, body);
      expect((await ask(path)).status).toBe(200);
      expect(governed.sidecar.usage().map(({ upstream }) => upstream)).toEqual(['openai']);
      expect((await ask('/openai/v1/chat/completions')).status).toBe(429);
    },
  );

  it("is reached through the proxy that was originally configured for the pod's container", async () => {
    const proxy = createProxy((_request, response) => response.end());
    const asked = new Promise((resolve) => {
      proxy.on('connect', ({ url }, socket) => {
        resolve(url);
        socket.end('HTTP/1.1 502 No\r\n\r\n');
      });
    });
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    vi.stubEnv('FLYBALL_2_HTTPS_PROXY_2', `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    governed = await startGoverned({
      policies: POLICIES,
      settings: { containers: 2, upstreams: new Map([['far', new URL('https://far.example')]]) },
    });
    vi.unstubAllEnvs();
    await fetch(`${governed.url}/upstream/far/x`);
    expect(await asked).toBe('far.example:443');
    proxy.close();
  });

  it.each([
    ['https://far.example', 407, '(407): set HTTPS_PROXY'],
    ['http://far.example', 407, '(407): set HTTPS_PROXY'],
    ['https://far.example', 403, 'denied the connection to the upstream (403): ask its administrator'],
  ])('fails with a hint if its proxy refuses the request (%s, status %i)', async (address, status, fix) => {
    const proxy = createProxy((_request, response) => response.writeHead(status).end());
    proxy.on('connect', (_request, socket) => socket.end(`HTTP/1.1 ${status} No\r\n\r\n`));
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    vi.stubEnv('FLYBALL_1_HTTPS_PROXY', url);
    vi.stubEnv('FLYBALL_1_HTTP_PROXY', url);
    governed = await startGoverned({
      policies: POLICIES,
      settings: { containers: 1, upstreams: new Map([['far', new URL(address)]]) },
    });
    vi.unstubAllEnvs();
    const answer = await fetch(`${governed.url}/upstream/far/x`);
    expect([answer.status, answer.headers.get('flyball-reason')]).toEqual([502, 'UPSTREAM_UNREACHABLE']);
    expect(await answer.text()).toContain(fix);
    proxy.close();
    proxy.closeAllConnections();
  });

  it('with a certificate from a private CA is trusted only if that CA is configured', async () => {
    const folder = createFolder();
    const { keyFile: key, certFile: cert } = await createCertificate(folder, 'private', 'DNS:localhost');
    const server = createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (_request, response) =>
      response.end('private'),
    );
    await new Promise<void>((resolve) => server.listen(0, 'localhost', resolve));
    const { port } = server.address() as AddressInfo;
    const upstreams = new Map([['private', new URL(`https://localhost:${port}`)]]);
    const answers: string[] = [];
    for (const settings of [{ upstreams }, { upstreams, upstreamCa: cert }]) {
      governed = await startGoverned({ policies: POLICIES, settings });
      const response = await fetch(`${governed.url}/upstream/private/x`);
      answers.push(
        `${response.status} ${response.headers.get('flyball-reason')} ${await response.text()}`.slice(0, 24),
      );
      await governed.close();
    }
    server.close();
    server.closeAllConnections();
    folder.remove();
    expect(answers).toEqual(['502 UPSTREAM_UNREACHABLE', '200 null private']);
  });
});
