// Tests plain HTTP proxy requests, whose target is an absolute URL.

import { ProxyAgent, fetch as proxiedFetch } from 'undici';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createCertificate } from '../../../certificate.ts';
import { createFolder } from '../../../folder.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { startAgent } from '../../a2a/agent.ts';
import { ask as askAgent, connect } from '../../a2a/world.ts';
import { policyOf, startGoverned } from '../../governed.ts';
import { chatBody } from '../http/chat.ts';
import { type Asked, RESULT, startProxy } from './world.ts';

useVirtualTime();

const PER_HOST = policyOf([
  '{name: hosts, unit: Requests, per: [upstream], rates: [{limit: 2, window: 1h}], onLimit: {action: Deny}}',
]);
const OPEN = '{name: all, unit: Requests, rates: [{limit: 1G, window: 1m}]}';

const post = (json: unknown): Asked => ({
  method: 'POST',
  headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream' },
  body: JSON.stringify(json),
});

describe('plain HTTP through the forward proxy', () => {
  it("is forwarded to the agent's original proxy unchanged, except for Flyball headers", async () => {
    const { ask, seen, sidecar } = await startProxy(PER_HOST);
    const headers = {
      'proxy-authorization': `Basic ${btoa('coder:run-1')}`,
      'flyball-user': 'ann',
      'x-a': 'b',
    };
    const url = 'http://tools.test:8080/a//@scope%2fname?q=%2e';
    expect(await ask(url, { method: 'PUT', headers, body: 'é 1' })).toMatchObject({
      status: 200,
      body: RESULT,
    });
    expect(seen).toMatchObject([
      { line: `PUT ${url}`, headers: { host: 'tools.test:8080', 'x-a': 'b' }, body: 'é 1' },
    ]);
    expect(seen[0]?.headers).not.toHaveProperty('flyball-user');
    expect((await ask('http://tools.test/moved')).headers.location).toBe('/new');
    await idle();
    expect(sidecar.usage()).toHaveLength(2);
    expect(sidecar.usage()[1]).toMatchObject({ agent: 'coder', upstream: 'tools.test', subject: 'a' });
  });

  it('counts every spelling and port of a host as one upstream', async () => {
    const { ask } = await startProxy(PER_HOST);
    const statuses = [];
    for (const host of ['a.test', 'A.TEST.:81', 'a.test:80', 'b.test'])
      statuses.push((await ask(`http://${host}`)).status);
    expect(statuses).toEqual([200, 200, 429, 200]);
  });

  it('applies tool rules to MCP calls and paths', async () => {
    const { ask, seen } = await startProxy(policyOf([OPEN], '  restrictedTools: [delete_file]\n'));
    const call = (name: string) => post({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name } });
    expect((await ask('http://files.test/mcp', call('read_file'))).body).toBe(RESULT);
    const denied = await ask('http://files.test/mcp', call('delete_file'));
    expect(JSON.parse(denied.body)).toMatchObject({ result: { isError: true } });
    expect((await ask('http://files.test/v1/delete_file')).status).toBe(403);
    expect((await ask('http://files.test/v1/%64elete_file')).status).toBe(400);
    expect(seen).toHaveLength(1);
  });

  it('leaves A2A agent cards unchanged, counts messages, and denies them with A2A errors', async () => {
    const agent = await startAgent({ reply: async ({ text }) => `got ${text}` });
    const { url } = await startProxy(PER_HOST, {
      settings: { upstreams: new Map([['helper', new URL(agent.url)]]) },
    });
    const dispatcher = new ProxyAgent(url);
    onTestFinished(() => dispatcher.destroy());
    vi.stubGlobal('fetch', (input: string, init: object) => proxiedFetch(input, { ...init, dispatcher }));
    onTestFinished(() => void vi.unstubAllGlobals());
    const client = await connect(agent.url);
    expect([await askAgent(client, 'one'), await askAgent(client, 'two')]).toEqual(['got one', 'got two']);
    await expect(askAgent(client, 'three')).rejects.toThrow(/^(?!.*problem-types).*Limit reached/s);
    expect(agent.jobs).toHaveLength(2);
  });

  it('does not forward even uncounted MCP messages to a denied host', async () => {
    const { ask, seen } = await startProxy(policyOf(['{name: no, unit: Concurrency, max: 0}']));
    for (const method of ['tools/list', 'notifications/initialized'])
      await ask('http://mcp.test/mcp', post({ jsonrpc: '2.0', id: 1, method }));
    await ask('http://mcp.test/mcp', { headers: { 'mcp-session-id': 'a' } });
    expect(seen).toEqual([]);
  });

  it('is attributed to the named upstream that has the same URL, and provider-reported tokens are counted', async () => {
    const { ask, provider, sidecar } = await startProxy(policyOf([OPEN]));
    const asked = post(chatBody({}));
    const headers = { ...asked.headers, authorization: 'Bearer key' };
    expect((await ask(`${provider.openaiBaseUrl}/chat/completions`, { ...asked, headers })).status).toBe(200);
    await idle();
    const [row] = sidecar.usage();
    expect(row?.outputTokens).toBeGreaterThan(0);
    expect(row).toMatchObject({ upstream: 'openai', outputTokens: provider.meter.total().outputTokens });
  });

  it("cannot use an ambiguous path to escape a named upstream's base URL", async () => {
    const { ask, provider } = await startProxy(policyOf([OPEN]), { upstreams: { mail: '/tools' } });
    const asked = post(chatBody({}));
    const headers = { ...asked.headers, authorization: 'Bearer key' };
    for (const path of ['/tools/../v1/chat/completions', '/tools/%2e%2e/v1/chat/completions'])
      expect((await ask(provider.url + path, { ...asked, headers })).headers['flyball-reason']).toBe(
        'MALFORMED_REQUEST',
      );
    expect(provider.meter.total().calls).toBe(0);
  });

  it('is denied under a stop, even for an agent card request', async () => {
    const { ask, seen, change } = await startProxy(policyOf([OPEN]));
    expect((await ask('http://a.test/.well-known/agent-card.json')).status).toBe(200);
    change(policyOf([OPEN], '  stops: [{allCalls: true, reason: it leaks}]\n'));
    await idle();
    expect((await ask('http://a.test/')).status).toBe(403);
    const before = seen.length;
    expect((await ask('http://b.test/.well-known/agent-card.json')).status).toBe(403);
    expect(seen).toHaveLength(before);
  });

  it('still reaches a new host after the CA file is deleted', async () => {
    const folder = createFolder();
    const { certFile } = await createCertificate(folder, 'company', 'DNS:localhost');
    const { ask } = await startProxy(policyOf([OPEN]), { settings: { upstreamCa: certFile } });
    folder.remove();
    expect((await ask('http://a.test/')).body).toBe(RESULT);
  });

  it("cannot reach the sidecar's own routes or bypass a provider's metering", async () => {
    const { ask, tunnel, seen, url } = await startProxy(policyOf([OPEN]));
    const own = new URL(url).port;
    for (const [authority, reason] of [
      [`127.0.0.1:${own}`, 'UNKNOWN_ROUTE'],
      [`2130706433:${own}`, 'UNKNOWN_ROUTE'],
      [`[::ffff:7f00:1]:${own}`, 'UNKNOWN_ROUTE'],
      [`LOCALHOST.:${own}`, 'UNKNOWN_ROUTE'],
      ['api.openai.com:443', 'ROUTE_NOT_METERED'],
      ['europe-west4-aiplatform.googleapis.com:443', 'ROUTE_NOT_METERED'],
      ['aiplatform.eu.rep.googleapis.com:443', 'ROUTE_NOT_METERED'],
      ['eu.api.openai.com.:443', 'ROUTE_NOT_METERED'],
    ]) {
      expect((await ask(`http://${authority}/v1/top`)).headers['flyball-reason']).toBe(reason);
      expect((await tunnel(authority ?? '')).head).toContain(`flyball-reason: ${reason}`);
    }
    expect(seen).toEqual([]);
    expect((await ask('http://tools.test/v1/top')).body).toBe(RESULT);
  });

  it('is denied for an agent that the sidecar does not govern', async () => {
    const { ask } = await startProxy(policyOf([OPEN]), { workload: { agents: new Set(['agent']) } });
    for (const login of [`Basic ${btoa('other:')}`, 'Bearer abc'])
      expect((await ask('http://a.test/', { headers: { 'proxy-authorization': login } })).status).toBe(401);
  });

  it('creates metric labels for at most 100 of 300 hosts', async () => {
    const { ask, metrics } = await startProxy(policyOf([OPEN]));
    for (let host = 0; host < 300; host++) await ask(`http://h${host}.test/`);
    await idle();
    const text = await metrics();
    expect(text).toMatch(/^flyball_calls_total\{.*upstream="other".* 200$/m);
    expect(text.match(/upstream="h\d+\.test"/g)).toHaveLength(100);
  });
});

describe('the forward proxy', () => {
  it('is off by default', async () => {
    const { ask, tunnel, seen } = await startProxy(policyOf([OPEN]), { settings: { forwardProxy: false } });
    expect((await ask('http://a.test/')).status).toBe(400);
    expect((await tunnel('a.test:443')).head).toMatch(/^HTTP\/1.1 426/);
    expect(seen).toEqual([]);
  });

  it('refuses to start if it is configured as its own next hop', async () => {
    const { sidecar, close } = await startGoverned({ policies: policyOf([OPEN]) });
    await close();
    vi.stubEnv('https_proxy', `localhost:${sidecar.port}`);
    onTestFinished(() => void vi.unstubAllEnvs());
    const settings = { forwardProxy: true, port: sidecar.port };
    await expect(startGoverned({ policies: policyOf([OPEN]), settings })).rejects.toThrow(
      /points to this sidecar|EADDRINUSE/,
    );
  });
});
