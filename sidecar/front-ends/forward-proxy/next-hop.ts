// Opens the far side of a tunnel: directly, or through the proxy that the agent had before.

import { connect, type Socket } from 'node:net';
import { unescape as decode } from 'node:querystring';
import { isInNoProxy } from '../../../lib/agent-env/forward-proxy.ts';
import { MAX_HEAD_BYTES } from '../../../lib/runtime/head-size.ts';
import { TransferError } from '../../transport/http1/transfer-error.ts';
import { isInNetworks, toProxyUrl, type UpstreamProxy } from '../../upstream/proxy-dispatcher.ts';
import { trustedBy, type UpstreamOptions } from '../../upstream/upstream.ts';
import { UnsentError } from '../../upstream/upstream-error.ts';
import type { ProxyDestination } from './destination.ts';

const NO_SOCKS = 'A tunnel cannot go through a SOCKS proxy: set HTTPS_PROXY to an HTTP proxy.';

/** The proxy for this destination; undefined to connect directly. `isPlain`: the request is plain HTTP. */
export function nextHopOf(
  proxy: UpstreamProxy | undefined,
  destination: ProxyDestination,
  isPlain: boolean,
): URL | undefined {
  if (proxy === undefined || isExempt(destination, proxy.noProxy)) return undefined;
  const text = isPlain ? proxy.httpProxy : proxy.httpsProxy || proxy.httpProxy;
  return text === '' ? undefined : new URL(toProxyUrl(text));
}

/** The proxy of a user who has only ALL_PROXY. Programs prefer the variables that now name the sidecar. */
export function findAllProxy(env: NodeJS.ProcessEnv): UpstreamProxy | undefined {
  const all = env.all_proxy || env.ALL_PROXY;
  return all ? { httpProxy: all, httpsProxy: all, noProxy: env.no_proxy || env.NO_PROXY || '' } : undefined;
}

function isExempt({ host, port }: ProxyDestination, noProxy: string): boolean {
  return isInNoProxy(host, port, noProxy) || isInNetworks(host, noProxy);
}

/** Resolves to a connected socket. Rejects with an error for `upstreamFailed`, also once `given` aborts. */
export async function dial(
  destination: ProxyDestination,
  options: UpstreamOptions,
  hop: URL | undefined,
  given: AbortSignal,
): Promise<Socket> {
  // The socket would be destroyed by a signal that aborts after it has connected.
  const dialling = new AbortController();
  const abort = (): void => dialling.abort();
  const timer = setTimeout(abort, options.timeouts.connectMs);
  given.addEventListener('abort', abort);
  try {
    return await (hop === undefined
      ? dialDirectly(destination, options, dialling.signal)
      : dialThrough(hop, destination, options, dialling.signal));
  } catch (error) {
    throw dialling.signal.aborted ? new TransferError('CONNECT_TIMEOUT') : error;
  } finally {
    clearTimeout(timer);
    given.removeEventListener('abort', abort);
  }
}

function dialDirectly(
  { host, url, port }: ProxyDestination,
  { lookup }: UpstreamOptions,
  signal: AbortSignal,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    // A final dot keeps the resolver from trying its search domains.
    const name = url.hostname.endsWith('.') ? url.hostname : host;
    const socket = connect({ host: name, port, lookup, signal, noDelay: true });
    socket.on('error', reject).once('connect', () => resolve(socket));
  });
}

async function dialThrough(
  hop: URL,
  { url, port }: ProxyDestination,
  options: UpstreamOptions,
  signal: AbortSignal,
): Promise<Socket> {
  if (hop.protocol.startsWith('socks')) throw new UnsentError(NO_SOCKS);
  const { Client } = await import('undici');
  const ca = hop.protocol === 'https:' ? trustedBy(options) : undefined;
  const client = new Client(hop.origin, {
    maxHeaderSize: MAX_HEAD_BYTES,
    connect: { signal, ...(ca && { ca }) },
  });
  const path = `${url.hostname}:${port}`;
  const login = Buffer.from(decode(`${hop.username}:${hop.password}`)).toString('base64');
  const headers = { host: path, ...(hop.username !== '' && { 'proxy-authorization': `Basic ${login}` }) };
  try {
    const { statusCode, socket } = await client.connect({ path, headers, signal });
    socket.on('error', () => undefined);
    if (statusCode === 200) return socket as Socket;
    socket.destroy();
    throw new Error(`Proxy response (${statusCode})`);
  } finally {
    void client.destroy();
  }
}
