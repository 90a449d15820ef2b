import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { postWebhook } from '../../../lib/runtime/webhook.ts';
import { DIRECT } from '../../direct-egress.ts';

it('aborting a delivery attempt while it is connecting leaks no socket', async () => {
  const sockets: Socket[] = [];
  const keep = (message: unknown): void => void sockets.push((message as { socket: Socket }).socket);
  const closing = new AbortController();
  // This server never responds to the handshake.
  const server = createServer((socket) =>
    socket.on('error', () => undefined).on('data', () => closing.abort()),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  subscribe('net.client.socket', keep);
  onTestFinished(() => {
    unsubscribe('net.client.socket', keep);
    server.close();
  });
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const result = await postWebhook(url, {
    egress: DIRECT,
    headers: {},
    body: '{}',
    timeoutMs: 60_000,
    signal: closing.signal,
  });
  expect([result.status, sockets.map(({ destroyed }) => destroyed)]).toEqual([0, [true]]);
});

it.each([
  ['garbage', '\0\r\n\r\n', 0],
  ['another protocol', 'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n', 0],
  ['a body that never ends', 'HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n', 200],
])('a delivery attempt does not hang when the receiver responds with %s', async (_, answer, status) => {
  const server = createServer((socket) =>
    socket.on('error', () => undefined).once('data', () => socket.write(answer)),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { signal } = new AbortController();
  expect(
    await postWebhook(url, { egress: DIRECT, headers: {}, body: '{}', timeoutMs: 600_000, signal }),
  ).toMatchObject({
    status,
  });
});
