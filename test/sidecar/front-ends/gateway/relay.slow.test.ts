// An agent behind the relay sees the same behaviour as with a local sidecar.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { request as requestTls } from 'node:https';
import { text } from 'node:stream/consumers';
import OpenAI from 'openai';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { join } from '../../../../cli/run/join.ts';
import { listen } from '../../../../lib/runtime/listen.ts';
import { FLYBALL, flyball, nodeCommand } from '../../../cli/flyball.ts';
import { CHAT, chat, type Gateway, startGateway } from '../../../cli/gateway/gateway.ts';
import { policyOf } from '../../governed.ts';
import { toolCall } from '../../mcp/sdks/messages.ts';
import { until } from '../../until.ts';
import { MockSockets } from '../websocket/mock-sockets.ts';

const POLICY = policyOf(
  ['{name: tokens, per: [user], unit: TotalTokens, rates: [{limit: 1M, window: 1h}]}'],
  '  restrictedTools: ["delete_*"]\n',
);

let gateway: Gateway;
let token: string;
const tool = createServer();
beforeAll(async () => {
  const upstream = `own=http://127.0.0.1:${await listen(tool, '127.0.0.1', 0)}`;
  gateway = await startGateway(POLICY, ['--upstream', upstream], { onUpgrade: new MockSockets().onUpgrade });
  token = await gateway.tokenFile('ann');
});
afterAll(async () => {
  await gateway.close();
  tool.close().closeAllConnections();
});

const joined = (): string[] => [
  'run',
  '--join',
  gateway.url.origin,
  '--token',
  token,
  '--ca',
  gateway.authority.certFile,
];
const arrival = () => once(tool, 'request') as Promise<[IncomingMessage, ServerResponse]>;

it('the client and the gateway both print where prompts are sent, and flyball run prints its spend', async () => {
  const call = `await (await fetch(process.env.OPENAI_BASE_URL + '/chat/completions',
    { method: 'POST', headers: { 'content-type': 'application/json' }, body: '${JSON.stringify(CHAT)}' })).text()`;
  const { code, err } = await flyball([...joined(), '--', ...nodeCommand(call)], { env: gateway.env });
  const { host } = new URL(gateway.provider.url);
  expect(err).toContain(
    `prompts, responses and API keys pass through ${gateway.url.origin}, which forwards calls to ${host}\n`,
  );
  expect([code, err]).toEqual([0, expect.stringMatching(/gpt-5-mini +1 /)]);
  expect(await gateway.server.said('which forwards calls to:')).toContain(
    `openai: ${gateway.provider.openaiBaseUrl}`,
  );
});

it('flyball mcp is governed by the gateway when the run has joined that server', async () => {
  const words = [...joined(), '--', FLYBALL, 'mcp', '--', 'cat'];
  const { out } = await flyball(words, {
    env: { ...gateway.env, FLYBALL_JOIN: gateway.url.origin },
    input: `${toolCall('delete_all')}\n${toolCall('read', {}, 2)}\n`,
  });
  expect(out).toContain('"isError":true');
  expect(out.split('\n').filter((line) => line.includes('tools/call'))).toEqual([toolCall('read', {}, 2)]);
});

it('a function wrapped with limited() is governed by the gateway when the run has joined that server', async () => {
  const script = `import { limited } from '${new URL('../../../../clients/typescript/src/index.ts', import.meta.url)}';
    console.log(await limited('read', () => 'ran')(), await limited('delete_all', () => 'ran')().catch(String))`;
  const { out } = await flyball([...joined(), '--', ...nodeCommand(script)], { env: gateway.env });
  expect(out).toMatch(/^ran .*TOOL_RESTRICTED/);
});

it("calls to the client's loopback address are not sent to the server's loopback address", async () => {
  const { origin } = await gateway.relay({ token });
  const { flyball: version } = (await (await fetch(`${origin}/v1/about`)).json()) as { flyball: string };
  const server = new URL('https://team.example');
  expect(await join(new URL(origin), 'coder', { env: gateway.env, version, server })).toMatchObject({
    problems: expect.arrayContaining([
      expect.stringContaining('on this machine, but would be sent to team.example'),
    ]),
  });
});

it('the official SDK can stream a response, and aborting the stream aborts the provider request', async () => {
  const { base } = await gateway.relay({ token });
  const client = new OpenAI({ baseURL: `${base}/openai/v1`, apiKey: 'aborter', maxRetries: 0 });
  const stream = await client.chat.completions.create(
    { model: CHAT.model, messages: [{ role: 'user', content: 'hello' }], stream: true },
    { headers: { 'x-provider-fault': 'stall:2' } },
  );
  for await (const _ of stream) break;
  await until(
    () => gateway.provider.meter.total({ account: 'aborter' }).cut,
    (cut) => cut === 1,
  );
});

it('a truncated response does not look complete', async () => {
  const { base } = await gateway.relay({ token });
  const [answer, [, response]] = [fetch(`${base}/upstream/own/cut`), await arrival()];
  response.write('half');
  const begun = await answer;
  response.destroy();
  await expect(begun.text()).rejects.toThrow();
});

it.each([
  ['GET', undefined, undefined],
  ['POST', '', '0'],
  ['POST', 'x'.repeat(3_000_000), '3000000'],
])('relays a %s request unchanged, without Flyball headers', async (method, body, length) => {
  const { base } = await gateway.relay({ token });
  const answer = fetch(`${base}/upstream/own/echo?a=1`, { method, body: body ?? null });
  const [sent, response] = await arrival();
  expect([sent.url, sent.headers['content-length'], await text(sent)]).toEqual([
    '/echo?a=1',
    length,
    body ?? '',
  ]);
  expect(Object.keys(sent.headers).filter((name) => /flyball|expect|transfer/.test(name))).toEqual([]);
  response.end('done');
  expect(await (await answer).text()).toBe('done');
});

it('an agent that stops reading applies backpressure to the upstream', async () => {
  const { base } = await gateway.relay({ token });
  const sent = request(`${base}/upstream/own/large`, { agent: false }).end();
  const [, response] = await arrival();
  const [piece, all] = [Buffer.alloc(2 ** 20), 128];
  let written = 0;
  const write = (): unknown => (written++ < all ? response.write(piece, write) : response.end());
  write();
  const [answer] = (await once(sent, 'response')) as [IncomingMessage];
  // Send other calls through both hops in the meantime. Without backpressure, megabytes would flow during each of them.
  for (let calls = 0; calls < 60; calls++) await (await fetch(`${base}/v1/about`)).text();
  expect(written).toBeLessThan(all);
  let bytes = 0;
  for await (const each of answer) bytes += each.length;
  expect(bytes).toBe(all * piece.length);
});

it('a WebSocket is relayed and charged to the caller, and an unsupported upgrade gets 426', async () => {
  const { base } = await gateway.relay({ token: await gateway.tokenFile('ben') });
  const open = (path: string) =>
    new WebSocket(base.replace('http', 'ws') + path, { headers: { authorization: 'Bearer k' } });
  const socket = open('/openai/v1/responses');
  await once(socket, 'open');
  socket.send(JSON.stringify({ type: 'response.create', model: CHAT.model, input: 'hello' }));
  await new Promise((resolve) =>
    socket.on('message', (event) => `${event}`.includes('response.completed') && resolve(0)),
  );
  socket.close();
  await once(socket, 'close');
  expect(await (await fetch(`${base}/v1/usage`)).json()).toMatchObject({ usage: [{ admitted: 1 }] });
  const [error] = await once(open('/upstream/own/socket'), 'error');
  expect(error.message).toContain('426');
  expect((await chat(base)).status).toBe(200);
});

const RUN = '/run/run-0123456789abcdef';
const OFFER = { expect: '100-continue' };

it.each([
  ['a relay of 0.6', RUN, OFFER, 400],
  ['a relay of 0.7', RUN, { ...OFFER, 'flyball-relay-host': '127.0.0.1:9' }, 200],
  ['a plain client with a large body', '/run/mine', OFFER, 200],
  ['a plain client with the base URL of a run', RUN, {}, 200],
])('only a relay before 0.7 is rejected, with the step to take: %s', async (_, run, more, status) => {
  const headers = { ...more, host: '127.0.0.1:9', 'flyball-user-token': readFileSync(token, 'utf8') };
  const options = { method: 'POST', headers, ca: readFileSync(gateway.authority.certFile) };
  const sent = requestTls(new URL(`${run}/@coder/openai/v1/chat/completions`, gateway.url), options);
  const [response] = (await once(sent.end(JSON.stringify(CHAT)), 'response')) as [IncomingMessage];
  const isTold = (await text(response)).includes('upgrade it to 0.7 first');
  expect([response.statusCode, isTold]).toEqual([status, status === 400]);
});
