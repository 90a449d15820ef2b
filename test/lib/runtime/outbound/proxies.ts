// Proxies that forward every request to one local port, regardless of its host.

import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import {
  type AddressInfo,
  connect,
  createServer as createTcpServer,
  type Server as TcpServer,
} from 'node:net';
import type { Duplex } from 'node:stream';
import { onTestFinished } from 'vitest';

export type TestProxy = {
  readonly port: number;
  /** Each request as `METHOD TARGET`, followed by its proxy credentials if it has any. */
  readonly seen: string[];
};

type ProxyOptions = {
  readonly tls?: { readonly cert: Buffer; readonly key: Buffer };
  /** Makes CONNECT requests fail in this way instead of opening a tunnel. */
  readonly fault?: 'refuse' | 'hang';
};

/** Listens on a free port until the test ends. */
export async function listen(server: TcpServer): Promise<number> {
  const sockets = new Set<Duplex>();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => undefined)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port; // A TCP server's address is an AddressInfo.
}

export async function startHttpProxy(to: number, { tls, fault }: ProxyOptions = {}): Promise<TestProxy> {
  const seen: string[] = [];
  const note = ({ method, url, headers }: IncomingMessage): void => {
    const login = atob(headers['proxy-authorization']?.slice('Basic '.length) ?? '');
    seen.push(`${method} ${url} ${login}`.trim());
  };
  const relay = (asked: IncomingMessage, response: ServerResponse): void => {
    note(asked);
    const { method, headers, url = '' } = asked;
    const options = { host: '127.0.0.1', port: to, method, headers, path: new URL(url).pathname };
    asked.pipe(request(options, (far) => far.pipe(response.writeHead(far.statusCode ?? 502, far.headers))));
  };
  const server: Server = tls === undefined ? createServer(relay) : createTlsServer(tls, relay);
  server.on('connect', (asked: IncomingMessage, near: Duplex) => {
    note(asked);
    if (fault === 'refuse') near.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    else if (fault === undefined) join(near, to, 'HTTP/1.1 200 OK\r\n\r\n');
  });
  return { port: await listen(server), seen };
}

/** Starts a SOCKS proxy that requires a password. */
export async function startSocksProxy(to: number): Promise<TestProxy> {
  const seen: string[] = [];
  const server = createTcpServer(async (near) => {
    const next = async (reply?: number[]): Promise<Buffer> => {
      if (reply !== undefined) near.write(Buffer.from(reply));
      return (await once(near, 'data'))[0];
    };
    await next();
    const login = await next([5, 2]);
    const asked = await next([1, 0]);
    const userEnd = 2 + (login[1] ?? 0);
    const target = `${asked.subarray(5, -2)}:${asked.readUInt16BE(asked.length - 2)}`;
    seen.push(`SOCKS ${target} ${login.subarray(2, userEnd)}:${login.subarray(userEnd + 1)}`);
    join(near, to, Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]));
  });
  return { port: await listen(server), seen };
}

function join(near: Duplex, port: number, greeting: string | Buffer): void {
  const far = connect(port, '127.0.0.1', () => {
    near.write(greeting);
    near.pipe(far).pipe(near);
  });
  far.on('error', () => near.destroy());
  near.on('error', () => undefined).on('close', () => far.destroy());
}
