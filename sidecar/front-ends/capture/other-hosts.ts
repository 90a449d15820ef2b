// The connections at the capture port that are for other hosts. Their bytes pass unread and uncounted.

import { connect, type Socket } from 'node:net';
import { fieldValue, NO_FIELDS } from '../../transport/http1/fields.ts';
import type { UpstreamOptions } from '../../upstream/upstream.ts';
import { hostOf, parseTunnelTarget, portOf } from '../forward-proxy/destination.ts';
import { dial, nextHopOf } from '../forward-proxy/next-hop.ts';
import { toEstablished } from '../forward-proxy/tunnel-head.ts';
import type { Others } from './capture-port.ts';

const BAD_GATEWAY = 'HTTP/1.1 502 Bad Gateway\r\ncontent-length: 0\r\nconnection: close\r\n\r\n';

/** Hands each connection to the user's proxy as it came, so that every kind of sign-in works. */
export function toOwnProxy(hop: URL | undefined): Others {
  return (near, { bytes }) => {
    if (hop === undefined) near.resume().end(BAD_GATEWAY);
    else join(near, connect({ host: hostOf(hop), port: portOf(hop), noDelay: true }), bytes);
  };
}

/** Opens each tunnel as the client would have: directly, or through the user's proxy. All else goes to `otherwise`. */
export function toTunnels(options: UpstreamOptions, otherwise: Others): Others {
  return (near, opening) => {
    const { request, rest } = opening;
    // The URL of this port has no password. So a client that sends one means the user's proxy.
    const isOurs =
      request?.method === 'CONNECT' && fieldValue(request.fields, 'proxy-authorization') === undefined;
    const destination = isOurs ? parseTunnelTarget(request.target) : undefined;
    if (destination === undefined) {
      otherwise(near, opening);
      return;
    }
    const gone = new AbortController();
    near.once('close', () => gone.abort());
    dial(destination, options, nextHopOf(options.proxy, destination, false), gone.signal).then(
      (far) => {
        near.write(toEstablished(NO_FIELDS), 'latin1');
        join(near, far, rest);
      },
      () => near.resume().end(BAD_GATEWAY),
    );
  };
}

/** Each direction ends on its own. A failure of one side ends both. */
function join(near: Socket, far: Socket, first: Buffer): void {
  far.allowHalfOpen = true;
  far.on('error', () => near.destroy()).write(first);
  if (near.destroyed) far.destroy();
  near.once('close', () => (near.readableEnded && near.writableFinished ? far.destroySoon() : far.destroy()));
  near.pipe(far).pipe(near);
}
