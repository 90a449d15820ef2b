import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createServer, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, Client, credentials } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { withSocketCleanup } from '../../../lib/runtime/grpc-cleanup.ts';
import { createTlsChannel } from '../../../lib/runtime/grpc-tls.ts';
import { createCertificate } from '../../certificate.ts';
import { folderOf } from '../../temporary-folder.ts';
import { listenOn, startSilentServer } from './silent-server.ts';

const PLAIN = credentials.createInsecure();
const CLEAN = withSocketCleanup(PLAIN);

/** An empty SETTINGS frame, which completes the handshake of HTTP/2. */
const SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);

function open(port: number, access: ChannelCredentials, options: ChannelOptions = {}): Client {
  const client = new Client(`127.0.0.1:${port}`, access, { 'grpc.use_local_subchannel_pool': 1, ...options });
  onTestFinished(() => client.close());
  return client;
}

/** Resolves to the response, or to the error. */
function call(client: Client): Promise<unknown> {
  return new Promise((resolve) => {
    client.makeUnaryRequest('/a/b', Buffer.from, String, '', (error, response) => resolve(error ?? response));
  });
}

it('a channel that is closed after a refused connection does not connect again', async () => {
  const [port, witnessPort] = [await findFreePort(), await findFreePort()];
  const clients = [
    open(port, CLEAN, { 'grpc.initial_reconnect_backoff_ms': 200 }),
    // Shows when the attempt would be overdue. Once this one no longer connects, grpc-js has fixed the leak.
    open(witnessPort, PLAIN, { 'grpc.initial_reconnect_backoff_ms': 600 }),
  ];
  const [server, witness] = [createServer(), createServer()];
  const accepted: Socket[] = [];
  server.on('connection', (socket) => accepted.push(socket));
  const witnessed = once(witness, 'connection');
  for (const client of clients) {
    await call(client);
    // The next attempt is scheduled in a later tick.
    await new Promise(setImmediate);
    client.close();
    await (client === clients[0] ? listenOn(server, port) : listenOn(witness, witnessPort));
  }
  await witnessed;
  expect(accepted).toHaveLength(0);
});

it.each([
  ['HTTP/2', { credentials: PLAIN, options: {} }],
  ['TLS', createTlsChannel('127.0.0.1', { ca: undefined, own: undefined })],
])('closing a channel aborts its %s handshake', async (_, channel) => {
  const server = await startSilentServer();
  const client = open(server.port, withSocketCleanup(channel.credentials), channel.options);
  void call(client);
  await server.received;
  client.close();
  await expect(server.disconnected).resolves.toBeUndefined();
});

it('closing a channel aborts an HTTP/2 handshake that follows a TLS handshake', async () => {
  const { certFile, keyFile } = await createCertificate(folderOf({}), 'server', 'IP:127.0.0.1');
  const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
  const server = await startSilentServer(createTlsServer({ cert, key, ALPNProtocols: ['h2'] }));
  const channel = createTlsChannel('127.0.0.1', { ca: cert, own: undefined });
  const client = open(server.port, withSocketCleanup(channel.credentials), channel.options);
  void call(client);
  await server.received;
  client.close();
  await expect(server.disconnected).resolves.toBeUndefined();
});

it('a closed channel does not wait for the server to close its side', async () => {
  const server = createServer({ allowHalfOpen: true });
  const client = open(await listenOn(server), CLEAN);
  const ready = new Promise((resolve) => client.waitForReady(Number.POSITIVE_INFINITY, resolve));
  const [socket]: Socket[] = await once(server, 'connection');
  socket?.resume().write(SETTINGS);
  await ready;
  client.close();
  // Only a write shows whether the client still has the socket.
  const error = await new Promise((resolve) => {
    const write = (): void => void socket?.write(SETTINGS, (failed) => failed ?? setImmediate(write));
    socket?.on('error', resolve).on('end', write);
  });
  expect(error).toMatchObject({ code: expect.stringMatching(/EPIPE|ECONNRESET/) });
});

it('a call that was sent before the channel is closed still gets its response', async () => {
  const server = createHttp2Server();
  const client = open(await listenOn(server), CLEAN);
  const response = call(client);
  const [stream]: ServerHttp2Stream[] = await once(server, 'stream');
  client.close();
  await new Promise((resolve) => stream?.session?.once('goaway', resolve));
  stream?.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream?.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream?.end(Buffer.from('\0\0\0\0\x02ok'));
  expect(await response).toBe('ok');
});
