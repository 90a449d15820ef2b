// Servers for tests of how a client closes its connections.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { onTestFinished } from 'vitest';

/** Listens on loopback until the test ends, and resolves to the port. */
export async function listenOn(server: Server, port = 0): Promise<number> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/**
 * Starts a server that accepts connections but never responds, like one that is still starting. `received` resolves at
 * a client's first bytes, and `disconnected` when that client has closed its connection.
 */
export async function startSilentServer(server: Server = createServer()) {
  const [received, disconnected] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  server.once(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
    socket.on('error', () => undefined);
    socket.on('data', () => received.resolve()).on('close', () => disconnected.resolve());
  });
  return { port: await listenOn(server), received: received.promise, disconnected: disconnected.promise };
}
