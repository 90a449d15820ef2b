// The port on which a gateway replica serves its peers. Only a holder of its key can complete the TLS handshake.

import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { type HostPort, writeHostPort } from '../../../../lib/runtime/setting-parsers.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import { MAX_HOP_HEAD_BYTES } from '../hop.ts';
import { Listener } from '../listener.ts';
import { PEER_TLS } from './peer.ts';

/** The hosts that stand for every address of this machine. */
export const ANY_HOST = ['*', '0.0.0.0', '::'];

const MAX_CONNECTIONS = 16_384;

export type PeerPort = { readonly address: string; readonly key: string; close(): void };

/**
 * Listens with a new key. If `serve` rejects, the connection is closed.
 * @throws Error (as a rejection) if listening fails.
 */
export async function openPeerPort(
  { host, port }: HostPort,
  serve: (messages: Messages, socket: Socket) => Promise<void>,
): Promise<PeerPort> {
  const key = randomBytes(32).toString('base64url');
  const listener: Listener = new Listener({
    tls: { ...PEER_TLS, pskCallback: () => Buffer.from(key) },
    // A forwarded call has the header of this hop in addition to its own.
    maxHeadBytes: 2 * MAX_HOP_HEAD_BYTES,
    onAccepted: (socket) => listener.connections > MAX_CONNECTIONS && socket.destroy(),
    serve: (messages, socket) => void serve(messages, socket).catch(() => messages.response.destroy()),
  });
  const bound = await listener.listen({ host, port });
  const address = writeHostPort({ host: ANY_HOST.includes(host) ? ownAddress() : host, port: bound });
  return { address, key, close: () => listener.close() };
}

/** This machine's first address that is neither loopback nor link-local. In a pod, that is the pod's IP. */
function ownAddress(): string {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const usable = all.find(({ internal, address }) => !internal && !/^(fe80:|169\.254\.)/.test(address));
  return usable?.address ?? '127.0.0.1';
}
