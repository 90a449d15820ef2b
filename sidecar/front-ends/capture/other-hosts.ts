// Relays connections to uncaptured hosts that arrive at the capture port, without inspecting or counting them.

import { connect, isIP, type Socket } from 'node:net';
import { trustedBy } from '../../../lib/runtime/outbound/egress.ts';
import { fieldValue, NO_FIELDS } from '../../transport/http1/fields.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import type { UpstreamOptions } from '../../upstream/upstream.ts';
import { toEstablished } from '../forward-proxy/tunnel-head.ts';
import {
  hostOf,
  type ProxyDestination,
  parseAbsoluteTarget,
  parseTunnelTarget,
  portOf,
} from '../hosts/destination.ts';
import { dial } from '../hosts/next-hop.ts';
import type { HostObserver } from './host-sighting.ts';

/**
 * The first bytes of a connection. `request` is set if they begin with a complete request head; `rest` is the
 * remainder.
 */
export type InitialBytes = {
  readonly bytes: Buffer;
  readonly request?: RequestHead | undefined;
  readonly rest: Buffer;
};

/** Handles a paused connection that is not for a captured host. */
export type OtherHostHandler = (socket: Socket, opening: InitialBytes) => void;

const BAD_GATEWAY = 'HTTP/1.1 502 Bad Gateway\r\ncontent-length: 0\r\nconnection: close\r\n\r\n';

/** Wraps a connection handler so that each connection's target host is first reported to the observer. */
export function observed(others: OtherHostHandler, observer: HostObserver | undefined): OtherHostHandler {
  if (observer === undefined) return others;
  return (near, opening) => {
    const { method, target = '' } = opening.request ?? {};
    const destination =
      method === 'CONNECT' ? parseTunnelTarget(target) : parseAbsoluteTarget(target)?.destination;
    const posted = (method === 'POST' && URL.parse(target)) || undefined;
    if (destination !== undefined) observer.seen({ host: destination.host, port: destination.port, posted });
    others(near, opening);
  };
}

/** Relays each connection to the user's proxy unchanged, so that any authentication scheme works. */
export function toOwnProxy(hop: URL | undefined): OtherHostHandler {
  return (near, { bytes }) => {
    if (hop === undefined) near.resume().end(BAD_GATEWAY);
    else join(near, connect({ host: hostOf(hop), port: portOf(hop), noDelay: true }), bytes);
  };
}

/**
 * Returns a handler that opens each tunnel as the client would have, either directly or through the user's proxy. If
 * the client sends an unencrypted request for an `https` URL, the handler also opens the TLS connection. All other
 * connections are passed to `otherwise`.
 */
export function toTunnels(options: UpstreamOptions, otherwise: OtherHostHandler): OtherHostHandler {
  return (near, opening) => {
    const { request, bytes, rest } = opening;
    // This port's URL has no password, so a request with credentials is meant for the user's proxy.
    const target =
      request && fieldValue(request.fields, 'proxy-authorization') === undefined ? request.target : '';
    const tunnel = request?.method === 'CONNECT' ? parseTunnelTarget(target) : undefined;
    const secure = /^https:/i.test(target) ? parseAbsoluteTarget(target) : undefined;
    if (tunnel !== undefined) {
      dialFor(near, tunnel, options, (far) => {
        near.write(toEstablished(NO_FIELDS), 'latin1');
        join(near, far, rest);
      });
    } else if (secure !== undefined) {
      const { destination, pathAndQuery } = secure;
      const inOriginForm = Buffer.from(
        bytes.toString('latin1').replace(target, () => pathAndQuery),
        'latin1',
      );
      dialFor(near, destination, options, (far) =>
        join(near, startTls(far, destination, options), inOriginForm),
      );
    } else otherwise(near, opening);
  };
}

/** Connects a tunnel to `HOST:PORT`. By then the CONNECT has been accepted, and the client's `first` bytes have been read. */
export function passTunnel(near: Socket, target: string, first: Buffer, options: UpstreamOptions): void {
  const destination = parseTunnelTarget(target);
  if (destination === undefined) near.destroy();
  else dialFor(near, destination, options, (far) => join(near, far, first));
}

function dialFor(
  near: Socket,
  destination: ProxyDestination,
  options: UpstreamOptions,
  done: (far: Socket) => void,
): void {
  const gone = new AbortController();
  near.once('close', () => gone.abort());
  dial(destination, options, gone.signal).then(done, () => near.resume().end(BAD_GATEWAY));
}

/** Starts TLS to the destination on a connected socket, and verifies its certificate as for any upstream. */
export function startTls(socket: Socket, { host }: ProxyDestination, options: UpstreamOptions): Socket {
  const servername = isIP(host) === 0 ? host : undefined;
  return process.getBuiltinModule('node:tls').connect({ socket, host, servername, ca: trustedBy(options) });
}

/** Pipes two sockets together, allowing half-close. An error on either side closes both. */
export function join(near: Socket, far: Socket, first: Buffer): void {
  far.allowHalfOpen = true;
  far.on('error', () => near.destroy()).write(first);
  if (near.destroyed) far.destroy();
  near.once('close', () => (near.readableEnded && near.writableFinished ? far.destroySoon() : far.destroy()));
  near.pipe(far).pipe(near);
}
