// Opens the upstream side of a tunnel, directly, through the agent's original proxy, or through a fence's relay.

import { connect, type Socket } from 'node:net';
import { type ProxySettings, proxyFor, relayFor } from '../../../lib/runtime/outbound/egress.ts';
import { openTunnel } from '../../../lib/runtime/outbound/tunnel.ts';
import { TransferError } from '../../transport/http1/transfer-error.ts';
import type { UpstreamOptions } from '../../upstream/upstream.ts';
import type { ProxyDestination } from './destination.ts';

/**
 * Returns the user's proxy if it is set only in ALL_PROXY. Programs ignore ALL_PROXY here, because they prefer the
 * other proxy variables, which point to the sidecar.
 */
export function findAllProxy(env: NodeJS.ProcessEnv): ProxySettings | undefined {
  const all = env.all_proxy || env.ALL_PROXY;
  return all ? { httpProxy: all, httpsProxy: all, noProxy: env.no_proxy || env.NO_PROXY || '' } : undefined;
}

/**
 * Connects to the destination, and resolves to the socket.
 * @throws Error (as a rejection) if connecting fails or `given` is aborted. Pass it to `upstreamFailed`.
 */
export async function dial(
  destination: ProxyDestination,
  options: UpstreamOptions,
  given: AbortSignal,
): Promise<Socket> {
  const hop = proxyFor(options.proxy, destination, false);
  // Use a separate signal, because aborting the caller's signal later would destroy the connected socket.
  const dialling = new AbortController();
  const abort = (): void => dialling.abort();
  const timer = setTimeout(abort, options.timeouts.connectMs);
  given.addEventListener('abort', abort);
  try {
    return await (hop === undefined
      ? (relayFor(options, destination.host)?.open(destination, dialling.signal) ??
        dialDirectly(destination, options, dialling.signal))
      : openTunnel(hop, destination, options, dialling.signal));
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
    // A trailing dot keeps the resolver from trying its search domains.
    const name = url.hostname.endsWith('.') ? url.hostname : host;
    const socket = connect({ host: name, port, lookup, signal, noDelay: true });
    socket.on('error', reject).once('connect', () => resolve(socket));
  });
}
