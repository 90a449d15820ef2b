// A name in a header must identify the same user as in a body, whether the client sends it in UTF-8 or Latin-1.

import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { expect, it, onTestFinished } from 'vitest';
import { readStatus, sendCall } from '../../send-call.ts';
import { CHAT, startWorld as startGrpcWorld } from '../front-ends/grpc/world.ts';
import { chatBody } from '../front-ends/http/chat.ts';
import { connect, RESPONSES, startWorld as startSocketWorld } from '../front-ends/websocket/world.ts';
import { policyOf } from '../governed.ts';
import { startWorld as startTaskWorld } from '../tasks/world.ts';

const ONE_EACH = policyOf([
  '{name: own, per: [user], unit: Requests, rates: [{limit: 1, window: 744h}], onLimit: {action: Deny}}',
]);

/** Node sends each character of a header as one byte. */
const headerOf = (user: string, encoding: BufferEncoding) => ({
  'flyball-user': Buffer.from(user, encoding).toString('latin1'),
});

/** The last byte of `à` in UTF-8 is a no-break space in Latin-1. */
const USERS = [
  ['José', 'utf8'],
  ['Zoë', 'latin1'],
  ['Nicolà', 'utf8'],
  ['李雷🙂', 'utf8'],
] as const;

const PATH = '/openai/v1/chat/completions';
const JSON_TYPE = { 'content-type': 'application/json' };

function chat(url: string, headers: Record<string, string>, user?: string): Promise<number> {
  const body = JSON.stringify({ ...chatBody({}), user });
  return readStatus(sendCall(url + PATH, body, { ...JSON_TYPE, ...headers }));
}

it('a user name selects the same bucket in HTTP/1.1 and HTTP/2 headers, a request body, gRPC and /v1/limits', async () => {
  const { url, client } = await startGrpcWorld(ONE_EACH);
  const session = connectHttp2(url);
  onTestFinished(() => session.destroy());
  for (const [user, encoding] of USERS) {
    const headers = headerOf(user, encoding);
    expect([await chat(url, {}, user), await chat(url, headers)]).toEqual([200, 429]);
    const stream = session.request({ ':method': 'POST', ':path': PATH, ...JSON_TYPE, ...headers });
    const [answer] = await once(stream.end(JSON.stringify(chatBody({}))).resume(), 'response');
    expect(answer[':status']).toBe(429);
    await expect(client.reserve({ call: { ...CHAT, user } })).rejects.toThrow(/test\/own/);
    const view = await (await fetch(`${url}/v1/limits`, { headers })).json();
    expect(view).toMatchObject({ limits: [{ remaining: 0 }] });
  }
});

it('a user has the same bucket on a WebSocket', async () => {
  const world = await startSocketWorld({ policies: ONE_EACH });
  for (const [user, encoding] of USERS) {
    expect(await chat(world.url, {}, user)).toBe(200);
    const { ask } = await connect(world, RESPONSES, headerOf(user, encoding));
    expect(await ask()).toMatchObject({ type: 'error', status: 429 });
  }
});

it('a user can fetch their task whether their name is sent as UTF-8 or Latin-1', async () => {
  const { submit, get } = await startTaskWorld();
  const { task } = await submit(headerOf('José', 'utf8'));
  expect((await get(task.links.self, headerOf('José', 'latin1'))).status).toBe(200);
  expect((await get(task.links.self, headerOf('Jose', 'utf8'))).status).toBe(404);
});
