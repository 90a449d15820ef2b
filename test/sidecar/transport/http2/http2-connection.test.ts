// Tests the HTTP port with a client that uses HTTP/2 with prior knowledge.

import { once } from 'node:events';
import { type ClientHttp2Stream, connect, constants, type OutgoingHttpHeaders } from 'node:http2';
import { createConnection } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { untilOpen } from '../../front-ends/http/books.ts';
import { chatBody } from '../../front-ends/http/chat.ts';
import { policyOf, startGoverned } from '../../governed.ts';

const CHAT = {
  ':method': 'POST',
  ':path': '/openai/v1/chat/completions',
  'content-type': 'application/json',
};

async function start(settings: Partial<SidecarSettings> = {}) {
  const policies = policyOf(['{name: tokens, unit: TotalTokens, rates: [{limit: 1G, window: 1m}]}']);
  const governed = await startGoverned({ policies, settings });
  const session = connect(governed.url).on('error', () => undefined);
  onTestFinished(() => governed.close());
  // A stream that is still sending when the test ends fails when the connection closes.
  const open = (headers: OutgoingHttpHeaders = {}) =>
    session.request({ ...CHAT, ...headers }).on('error', () => undefined);
  return { governed, session, open };
}

async function answerOf(stream: ClientHttp2Stream): Promise<[status: number, body: string]> {
  const [headers] = await once(stream, 'response');
  return [headers[':status'], await text(stream)];
}

it('calls share one connection, even with bodies larger than the flow control window', async () => {
  const { governed, open } = await start();
  const long = JSON.stringify({ ...chatBody({ stream: true }), padding: 'x'.repeat(2_000_000) });
  const answers = await Promise.all(
    [long, long, JSON.stringify(chatBody({}))].map((body) => answerOf(open().end(body))),
  );
  expect(answers).toEqual([
    [200, expect.stringContaining('[DONE]')],
    [200, expect.stringContaining('[DONE]')],
    [200, expect.stringContaining('"usage"')],
  ]);
  expect(governed.provider.meter.total().completed).toBe(3);
});

it('applies the HTTP/1.1 checks for the host and repeated headers', async () => {
  const { open } = await start();
  expect(await answerOf(open({ ':authority': 'example.com' }).end('{}'))).toEqual([
    400,
    expect.stringContaining('Host'),
  ]);
  expect((await answerOf(open({ 'flyball-user': ['a', 'b'] }).end('{}')))[0]).toBe(401);
});

it('a truncated request is never forwarded', async () => {
  const { governed, open } = await start();
  const stream = open();
  stream.write(JSON.stringify(chatBody({})));
  await untilOpen(governed, 1);
  stream.destroy();
  await untilOpen(governed, 0);
  expect(governed.sidecar.usage()).toEqual([]);
});

it('a request that does not arrive in time gets an error, and its stream is closed', async () => {
  const { governed, open } = await start({ requestTimeout: 100 });
  const stream = open();
  stream.write('{');
  expect(await answerOf(stream)).toEqual([400, expect.stringContaining('did not arrive in time')]);
  await untilOpen(governed, 0);
});

it.each([3e6, 30e6])(
  'a client denied while uploading %i bytes receives the denial and can close cleanly',
  async (bytes) => {
    const { governed, session, open } = await start({ maxBody: 2 ** 20 });
    const stream = open({ 'content-length': bytes }).end(Buffer.alloc(bytes, ' '));
    expect(await answerOf(stream)).toEqual([413, expect.stringContaining('--max-body')]);
    await new Promise<void>((resolve) => session.close(resolve));
    await untilOpen(governed, 0);
  },
);

it('a request without a length leaks nothing if it is denied early', async () => {
  const { governed, open } = await start({ maxBody: 2 ** 20 });
  const stream = open();
  stream.write(Buffer.alloc(3e6, ' '));
  expect((await once(stream, 'response'))[0][':status']).toBe(413);
  await untilOpen(governed, 0);
});

it('a truncated response resets its stream', async () => {
  const { open } = await start({ streamTimeout: 100 });
  const stream = open({ 'x-provider-fault': 'stall:2' }).end(JSON.stringify(chatBody({ stream: true })));
  await expect(answerOf(stream)).rejects.toThrow();
  expect(stream.rstCode).toBe(constants.NGHTTP2_INTERNAL_ERROR);
});

it('at shutdown an open call may finish, and the connection is closed', async () => {
  const { governed, session, open } = await start({ grace: 60_000 });
  const stream = open();
  stream.write(JSON.stringify(chatBody({})));
  await untilOpen(governed, 1);
  const closed = Promise.all([governed.sidecar.close(), once(session, 'close')]);
  expect((await answerOf(stream.end()))[0]).toBe(200);
  await closed;
});

it('garbage after the preface closes only that connection', async () => {
  const { governed, open } = await start();
  const socket = createConnection(governed.sidecar.port, '127.0.0.1').on('error', () => undefined);
  socket.write(`PRI * HTTP/2.0\r\n\r\n${'x'.repeat(100)}`);
  await new Promise((resolve) => socket.resume().once('close', resolve));
  expect((await answerOf(open().end(JSON.stringify(chatBody({})))))[0]).toBe(200);
});
