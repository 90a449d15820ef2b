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

/**
 * Resolves to a socket connected to the destination. `signal` has no effect after that. Start reading in the same tick,
 * or the greeting of a server that speaks first is lost.
 */
export async function openTunnel(
  proxy: URL,
  destination: HostAndPort,
  egress: Egress,
  signal: AbortSignal,
): Promise<Socket> {
  signal.throwIfAborted();
  const socket = connectToProxy(proxy, egress).setNoDelay(true);
  const failed = Promise.withResolvers<never>();
  const abort = (): void => failed.reject(signal.reason);
  signal.addEventListener('abort', abort);
  socket.on('error', failed.reject);
  const requestTunnel = proxy.protocol.startsWith('socks') ? requestSocksTunnel : requestHttpTunnel;
  try {
    await Promise.race([requestTunnel(socket, proxy, destination), failed.promise]);
    return socket;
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

/** Requests a SOCKS5 tunnel. The proxy resolves the host name. */
async function requestSocksTunnel(socket: Socket, proxy: URL, { host, port }: HostAndPort): Promise<void> {
  const [{ SocksClient }] = await Promise.all([import('socks'), once(socket, 'connect')]);
  const login = { userId: decode(proxy.username), password: decode(proxy.password) };
  await SocksClient.createConnection({
    command: 'connect',
    proxy: { type: 5, ...hostAndPortOf(proxy), ...login },
    destination: { host, port },
    existing_socket: socket,
  }).catch(({ message }: Error) => {
    // The library's error has the password as a property.
    throw new TunnelError(`Proxy failed to connect (${message})`);
  });
}
