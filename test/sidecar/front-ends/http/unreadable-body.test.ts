// A model call in a format that only its provider reads, such as MessagePack at Cerebras.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { policyOf, startGoverned } from '../../governed.ts';

/** `{"model": "m"}` */
const PACKED = Buffer.from('81a56d6f64656ca16d', 'hex');
const MSGPACK = { 'content-type': 'application/vnd.msgpack' };

const oneCall = (more = '') => `{name: one, unit: Requests, budget: {limit: 1, period: Total}, ${more}}`;
const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 1M, period: Total}}';

async function start(policies: string) {
  const received: Buffer[] = [];
  const server = createServer(async (request, response) => {
    received.push(await buffer(request));
    response.end('{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`);
  const governed = await startGoverned({ policies, parts: { upstreams: new Map([['openai', url]]) } });
  onTestFinished(() => governed.close().then(() => void server.close()));
  const send = (body: Buffer = PACKED, headers: Record<string, string> = MSGPACK) =>
    sendCall(`${governed.openaiBaseUrl}/chat/completions`, new Uint8Array(body), headers);
  return { received, send };
}

it.each([
  ['MessagePack', PACKED, MSGPACK],
  ['compressed MessagePack', gzipSync(PACKED), { ...MSGPACK, 'content-encoding': 'gzip' }],
  ['CBOR', Buffer.from('a0', 'hex'), { 'content-type': 'application/cbor' }],
  ['an unknown compression', PACKED, { 'content-type': 'application/json', 'content-encoding': 'lz4' }],
])('forwards %s unchanged, and counts it in the request limits of every model', async (_, body, headers) => {
  const { send, received } = await start(policyOf([oneCall('match: {models: [other]}')]));
  expect([(await send(body, headers)).status, (await send(body, headers)).status]).toEqual([200, 429]);
  expect(received).toEqual([body]);
});

it.each([
  ['a limit on tokens', policyOf([TOKENS])],
  ['a forbidden model', policyOf([oneCall('match: {models: [m]}').replace('limit: 1', 'limit: 0')])],
  ['a limit per model', policyOf([oneCall('per: [model]')])],
  ['a limit per user', policyOf([oneCall('per: [user]')])],
  ['the stop of a user', policyOf([oneCall()], '  stops: [{user: ann}]\n')],
  ['the stop of a session', policyOf([oneCall()], '  stops: [{session: s1}]\n')],
  ['a limit per session', policyOf([oneCall('per: [session]')])],
  ['a condition on the user', policyOf([oneCall(`match: {when: 'call.user == "ann"'}`)])],
  ['a tool rule', policyOf([oneCall()], '  restrictedTools: [web_search]\n')],
  ['runaway protection', policyOf([oneCall()], '  anomaly: {action: Quarantine}\n')],
])('denies the call under %s, and asks for JSON', async (_, policies) => {
  const { send, received } = await start(policies);
  const response = await send();
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('send it as JSON')]);
  expect(received).toEqual([]);
});

it('forwards the call if the rules that need its body are in Shadow mode', async () => {
  const rest = '  mode: Shadow\n  restrictedTools: [web_search]\n';
  const { send } = await start(policyOf([TOKENS, oneCall('per: [model]')], rest));
  expect((await send()).status).toBe(200);
});

it('forwards the call if headers name its user and session, or a stop is for another agent', async () => {
  const { send } = await start(policyOf([oneCall('per: [user, session]')], '  stops: [{session: s1}]\n'));
  const headers = { ...MSGPACK, 'flyball-user': 'ann', 'flyball-session': 's2' };
  const other = await start(policyOf([oneCall()], '  stops: [{agent: other, user: ann}]\n'));
  expect([(await send(PACKED, headers)).status, (await other.send()).status]).toEqual([200, 200]);
});

it('reads JSON whatever its content type, and rejects invalid JSON', async () => {
  const { send } = await start(policyOf([oneCall('match: {models: [other]}')]));
  const bodies = ['{"model":"m"}', '{"model":"m"}', ' {"model":"m","model":"other"}'];
  const responses = await Promise.all(bodies.map((body) => send(Buffer.from(body))));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 400]);
});
