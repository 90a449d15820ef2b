// Opens a connection to a host through an HTTP or a SOCKS5 proxy.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, isIP, isIPv6, type Socket } from 'node:net';
import { unescape as decode } from 'node:querystring';
import { MAX_HEAD_BYTES } from '../head-size.ts';
import { type Egress, type HostAndPort, hostAndPortOf, secureContextOf, trustedBy } from './egress.ts';

/** The proxy did not open the tunnel. The message never contains its password. */
class TunnelError extends Error {
  readonly code = 'ERR_PROXY_TUNNEL';
}

/** Starts to connect to the proxy itself, with TLS if its scheme is https. */
export function connectToProxy(proxy: URL, egress: Egress): Socket {
  const address = hostAndPortOf(proxy);
  if (proxy.protocol !== 'https:') return connect(address);
  const servername = isIP(address.host) === 0 ? address.host : undefined;
  const secureContext = secureContextOf(trustedBy(egress));
  return process.getBuiltinModule('node:tls').connect({ ...address, servername, secureContext });
}

/** Resolves to a socket connected to the destination. `signal` has no effect after that. */
export async function openTunnel(
  proxy: URL,
  destination: HostAndPort,
  egress: Egress,
  signal: AbortSignal,
): Promise<Socket> {
  signal.throwIfAborted();
  const socket = connectToProxy(proxy, egress).setNoDelay(true);
  const requestTunnel = proxy.protocol.startsWith('socks') ? requestSocksTunnel : requestHttpTunnel;
  await whileOpening(socket, signal, requestTunnel(socket, proxy, destination));
  return socket;
}

/** Resolves like `opening`. Destroys the socket and rejects if that fails, the socket fails, or `signal` aborts first. */
export async function whileOpening<Result>(
  socket: Socket,
  signal: AbortSignal,
  opening: Promise<Result>,
): Promise<Result> {
  const failed = Promise.withResolvers<never>();
  const abort = (): void => failed.reject(signal.reason);
  signal.addEventListener('abort', abort);
  socket.on('error', failed.reject);
  try {
    return await Promise.race([opening, failed.promise]);
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
  }
}

/** Requests a tunnel with HTTP CONNECT (RFC 9110, section 9.3.6). */
async function requestHttpTunnel(socket: Socket, proxy: URL, { host, port }: HostAndPort): Promise<void> {
  const path = `${isIPv6(host) ? `[${host}]` : host}:${port}`;
  const login = Buffer.from(decode(`${proxy.username}:${proxy.password}`)).toString('base64');
  const headers = { host: path, ...(proxy.username !== '' && { 'proxy-authorization': `Basic ${login}` }) };
  const options = { method: 'CONNECT', path, headers, maxHeaderSize: MAX_HEAD_BYTES };
  const request = process
    .getBuiltinModule('node:http')
    .request({ ...options, createConnection: () => socket });
  request.removeHeader('connection');
  const [{ statusCode }, early] = await new Promise<[IncomingMessage, Buffer]>((resolve, reject) => {
    request.on('error', reject).once('connect', (response, _socket, head) => resolve([response, head]));
    request.end();
  });
  if (statusCode !== 200) throw new TunnelError(`Proxy response (${statusCode})`);
  if (early.length > 0) socket.unshift(early);
}

const SOCKS_VERSION = 5;
const NO_LOGIN = 0;
const WITH_PASSWORD = 2;
const CONNECT = 1;
const ADDRESS_TYPE = { ipv4: 1, name: 3, ipv6: 4 } as const;

/** Requests a SOCKS5 tunnel (RFC 1928, and RFC 1929 for the password). The proxy resolves the host name. */
async function requestSocksTunnel(socket: Socket, proxy: URL, { host, port }: HostAndPort): Promise<void> {
  const sized = (text: string): number[] => [Buffer.byteLength(text), ...Buffer.from(text)];
  const methods = proxy.username === '' ? [NO_LOGIN] : [NO_LOGIN, WITH_PASSWORD];
  socket.write(Buffer.from([SOCKS_VERSION, methods.length, ...methods]));
  const [, method = -1] = await read(socket, 2);
  if (!methods.includes(method)) throw new TunnelError('Proxy requires a user name and a password');
  if (method === WITH_PASSWORD) {
    socket.write(Buffer.from([1, ...sized(decode(proxy.username)), ...sized(decode(proxy.password))]));
    if ((await read(socket, 2))[1] !== 0) throw new TunnelError('Proxy rejected the password');
  }
  const address = [ADDRESS_TYPE.name, ...sized(host), port >> 8, port & 0xff];
  socket.write(Buffer.from([SOCKS_VERSION, CONNECT, 0, ...address]));
  const [, status, , type, first = 0] = await read(socket, 5);
  if (status !== 0) throw new TunnelError(`Proxy failed to connect (SOCKS status ${status})`);
  // Skip the rest of the proxy's bound address, and its port.
  await read(socket, (type === ADDRESS_TYPE.name ? first : type === ADDRESS_TYPE.ipv6 ? 15 : 3) + 2);
}

async function read(socket: Socket, length: number): Promise<Buffer> {
  for (;;) {
    const bytes: Buffer | null = socket.read(length);
    if (bytes?.length === length) return bytes;
    if (bytes !== null || socket.readableEnded || socket.destroyed)
      throw new TunnelError('Proxy closed the connection');
    const waited = new AbortController();
    await Promise.race(['readable', 'end'].map((event) => once(socket, event, waited))).finally(() =>
      waited.abort(),
    );
  }
}
