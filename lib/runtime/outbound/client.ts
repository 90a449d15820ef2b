// The HTTP client for every outbound request that is not an agent's call: key sets, prices, webhooks, notices and
// telemetry. It uses the same CAs, proxy and relay as model calls (egress.ts).
//
// Internal receivers are often missing from NO_PROXY, and a proxy cannot reach them. So a host that resolves to a
// private address may be reached directly. A TLS request goes direct if the proxy opens no tunnel. A plain HTTP request
// always goes direct, because the proxy would see its credentials, and the proxy's error page would look like a
// response.
//
// The client avoids `fetch`, which keeps connecting after its signal has aborted. design/architecture.md says why it
// does not use undici's agents either.

import type { Agent, IncomingMessage } from 'node:http';
import { BlockList, connect, isIP, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { SecureContext } from 'node:tls';
import { createClock } from '../clock.ts';
import { MAX_HEAD_BYTES } from '../head-size.ts';
import { isLoopback } from '../loopback.ts';
import { within } from '../wait.ts';
import {
  type Egress,
  type HostAndPort,
  hostAndPortOf,
  proxyFor,
  relayFor,
  secureContextOf,
  trustedBy,
} from './egress.ts';
import { connectToProxy, openTunnel } from './tunnel.ts';

export type ConnectOptions = {
  /** Aborts all connections, including any still being opened. */
  readonly signal: AbortSignal;
  /** TLS settings for this server only. Its `ca` replaces all other CAs. */
  readonly tls?: { readonly [Name in 'ca' | 'cert' | 'key']?: string | Buffer | undefined };
  /** Never bypasses the proxy for a private address, exactly like a model call. */
  readonly isProxyOnly?: boolean;
};

export type OutboundRequest = ConnectOptions & {
  /** The HTTP method. Defaults to GET. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** How many redirects to follow; none from https to http. Default: 0. */
  readonly redirects?: number;
};

/** How long the proxy may take to open a tunnel before a direct connection is tried too. */
const HEAD_START_MS = 1_000;

/** DNS timeout before a plain HTTP request falls back to the proxy. Behind a proxy, public names may never resolve. */
const LOOKUP_MS = 1_000;

/** Loopback, RFC 1918, RFC 6598 and RFC 4193. */
const PRIVATE_NETWORKS = '127.0.0.0/8 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 100.64.0.0/10 ::1/128 fc00::/7';

/**
 * Sends one request on a connection of its own, and resolves when the head of the response has arrived. The caller must
 * read the response to its end or destroy it.
 *
 * @example
 * const response = await sendRequest(egress, url, { signal: AbortSignal.timeout(5_000) });
 */
export async function sendRequest(egress: Egress, url: URL, sent: OutboundRequest): Promise<IncomingMessage> {
  const { method = 'GET', body, signal, redirects = 0 } = sent;
  const agent = await createAgent(egress, url, sent);
  const headers = { 'user-agent': 'flyball', ...sent.headers };
  const { request } = process.getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http');
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method, headers, agent, signal, maxHeaderSize: MAX_HEAD_BYTES }, resolve)
      .on('error', reject)
      .on('close', () => reject(new Error('the connection closed without a response')))
      .end(body);
  });
  const { location } = response.headers;
  const next = location === undefined || response.statusCode === 200 ? null : URL.parse(location, url);
  if (next === null || redirects === 0 || !['https:', url.protocol].includes(next.protocol)) return response;
  response.destroy();
  return sendRequest(egress, next, { ...sent, redirects: redirects - 1 });
}

/**
 * Returns an agent for the origin of `url`, for a library that makes its own requests. With `timeoutMs` it keeps its
 * connections alive, and aborts any that take longer to open.
 *
 * @throws Problem (INVALID) if the proxy is not a URL.
 */
export async function createAgent(
  egress: Egress,
  url: URL,
  options: ConnectOptions & { readonly timeoutMs?: number },
): Promise<Agent> {
  const { signal, timeoutMs } = options;
  const isTls = url.protocol === 'https:';
  const to = hostAndPortOf(url);
  const proxy = await chooseProxy(egress, to, isTls, options);
  // An HTTP proxy gets plain requests with an absolute URL. Node uses that form if the agent has `proxyEnv`.
  const isRelayed = !isTls && proxy?.protocol.startsWith('http') === true;
  const agent = new (process.getBuiltinModule(isTls ? 'node:https' : 'node:http').Agent)({
    ...(timeoutMs !== undefined && { keepAlive: true, timeout: timeoutMs }),
    ...(isRelayed && { proxyEnv: { HTTP_PROXY: proxy.href } }),
  });
  const open = async (): Promise<Socket> => {
    if (isRelayed) return connectToProxy(proxy, egress).setTimeout(timeoutMs ?? 0);
    // An invalid certificate or key must throw before there is a socket to leak.
    const secureContext = isTls ? toSecureContext(egress, options) : undefined;
    const opening =
      timeoutMs === undefined ? signal : AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
    const socket = await (proxy === undefined
      ? (relayFor(egress, to.host)?.open(to, opening) ?? connectDirectly(to, opening))
      : connectThrough(proxy, to, egress, { ...options, signal: opening }));
    return secureContext === undefined ? socket : startTls(socket, to, secureContext);
  };
  agent.createConnection = (_options, done?: (error: Error | null, socket: Duplex) => void) => {
    // Node's types require a socket along with an error, but Node ignores it.
    const fail = (error: Error): void => done?.(error, undefined as never);
    open().then((socket) => done?.(null, closeAt(signal, socket)), fail);
    return undefined;
  };
  return agent;
}

/**
 * Reads a stream into one buffer.
 *
 * @throws If it has more than `maxBytes`.
 */
export async function collect(stream: AsyncIterable<Buffer>, maxBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > maxBytes) throw new Error(`the response is larger than ${maxBytes / 2 ** 20} MiB`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

async function chooseProxy(
  egress: Egress,
  to: HostAndPort,
  isTls: boolean,
  { isProxyOnly }: ConnectOptions,
): Promise<URL | undefined> {
  const mayBypass = !isTls && !isProxyOnly;
  // Never proxy a loopback host: secrets may be sent there over plain HTTP only because they stay on this machine.
  if (mayBypass && isLoopback(to.host)) return undefined;
  const proxy = proxyFor(egress.proxy, to, !isTls);
  if (proxy === undefined || !mayBypass) return proxy;
  return (await within(createClock(), LOOKUP_MS, isPrivate(to.host))) ? undefined : proxy;
}

/**
 * Connects through the proxy, or directly if the host has a private address. Rejects with the proxy's error if both
 * fail.
 */
async function connectThrough(
  proxy: URL,
  to: HostAndPort,
  egress: Egress,
  { signal, isProxyOnly }: ConnectOptions,
): Promise<Socket> {
  if (isProxyOnly) return openTunnel(proxy, to, egress, signal);
  const decided = new AbortController();
  const racing = AbortSignal.any([signal, decided.signal]);
  const tunnel = openTunnel(proxy, to, egress, racing);
  const direct = new Promise((resolve) => {
    const timer = setTimeout(resolve, HEAD_START_MS);
    tunnel.then(
      () => clearTimeout(timer),
      () => resolve(clearTimeout(timer)),
    );
  }).then(() => connectIfPrivate(to, racing));
  const winner = await Promise.any([tunnel, direct]).catch(() => tunnel);
  decided.abort();
  for (const each of [tunnel, direct])
    each.then(
      (socket) => socket === winner || socket.destroy(),
      () => undefined,
    );
  return winner;
}

async function connectIfPrivate(to: HostAndPort, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted();
  if (!(await isPrivate(to.host))) throw new Error('the address is not private');
  // Connect by hostname, so that all of its addresses are tried.
  return connectDirectly(to, signal);
}

/** Whether the host resolves to a private address; false if it does not resolve. */
async function isPrivate(host: string): Promise<boolean> {
  const { lookup } = process.getBuiltinModule('node:dns').promises;
  const found = await lookup(host).catch(() => undefined);
  if (found === undefined) return false;
  const networks = new BlockList();
  for (const [network = '', bits] of PRIVATE_NETWORKS.split(' ').map((cidr) => cidr.split('/')))
    networks.addSubnet(network, Number(bits), isIP(network) === 4 ? 'ipv4' : 'ipv6');
  return networks.check(found.address, found.family === 4 ? 'ipv4' : 'ipv6');
}

/** Connects without a proxy. `signal` has no effect once the socket has connected. */
function connectDirectly(to: HostAndPort, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const socket = connect({ ...to, noDelay: true });
    const abort = (): void => void socket.destroy(signal.reason);
    const forget = (): void => signal.removeEventListener('abort', abort);
    signal.addEventListener('abort', abort);
    socket.on('error', reject).once('close', forget).once('connect', forget);
    socket.once('connect', () => resolve(socket));
  });
}

function toSecureContext(egress: Egress, { tls = {} }: ConnectOptions): SecureContext {
  const { ca, cert, key } = tls;
  if ((ca ?? cert ?? key) === undefined) return secureContextOf(trustedBy(egress));
  return process.getBuiltinModule('node:tls').createSecureContext({ ca: ca ?? trustedBy(egress), cert, key });
}

/**
 * Returns a TLS socket that is still connecting, like the one that Node's own agent gives a request. Since Node 26.15, a
 * request fails with "socket hang up" if its socket is connected and has unread data, such as the server's handshake.
 */
function startTls(socket: Socket, { host }: HostAndPort, secureContext: SecureContext): Socket {
  // An IP address is not a valid server name (RFC 6066, section 3).
  const servername = isIP(host) === 0 ? host : undefined;
  // The handshake starts when the underlying socket reports that it has connected.
  Object.assign(socket, { connecting: true });
  const secure = process.getBuiltinModule('node:tls').connect({ socket, host, servername, secureContext });
  Object.assign(socket, { connecting: false });
  setImmediate(() => secure.destroyed || socket.emit('connect'));
  return secure;
}

function closeAt(signal: AbortSignal, socket: Socket): Socket {
  return process.getBuiltinModule('node:stream').addAbortSignal(signal, socket);
}
