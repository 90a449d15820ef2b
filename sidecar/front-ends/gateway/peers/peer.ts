// Another replica of this gateway, and the connections to it.

import { hash } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { PeerState } from '../../../../proto/gen/flyball/v1/gateway_peer_pb.ts';
import type { PeerAnnouncement } from '../../../control/control-peers.ts';
import type { Dispatcher } from '../../../transport/http1/dispatcher.ts';
import { connectToGateway, fetchReply } from '../hop.ts';
import {
  decodeReply,
  encodeRequest,
  MAX_MESSAGE_BYTES,
  type PeerReply,
  type PeerRequest,
} from './peer-message.ts';

/**
 * A pre-shared key authenticates both sides, whatever certificate the gateway has, if any. TLS 1.3 is excluded because
 * it would let a server present a certificate instead of the key.
 */
export const PEER_TLS = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', maxVersion: 'TLSv1.2' } as const;

/** How long a peer may take to reply. */
export const PEER_TIMEOUT_MS = 3_000;

/** The id of the replica with this key. It changes with each start, and is not secret. */
export function toPeerId(key: string): string {
  return hash('sha256', key).slice(0, 16);
}

export class Peer {
  readonly id: string;
  readonly address: string;
  readonly dispatcher: Dispatcher;
  group: string;
  state: PeerState = PeerState.STARTING;
  /** The number of consecutive failed heartbeats; undefined before the first contact. */
  failures: number | undefined;
  /** Withdraws each forwarded request that the peer has not accepted yet. A failed heartbeat calls them. */
  readonly offers = new Set<() => void>();
  readonly #clock: Clock;

  /** @throws TypeError if the address is not HOST:PORT. */
  constructor({ group, address, key }: PeerAnnouncement, clock: Clock) {
    this.group = group;
    this.id = toPeerId(key);
    this.address = address;
    this.#clock = clock;
    this.dispatcher = connectToGateway(new URL(`https://${address}`), {
      secureContext: createSecureContext(PEER_TLS),
      servername: '',
      pskCallback: () => ({ identity: 'flyball', psk: Buffer.from(key) }),
      checkServerIdentity: () => undefined,
    });
  }

  /** Resolves to the peer's reply, or to undefined on any failure. */
  request(request: PeerRequest): Promise<PeerReply | undefined> {
    const limits = { clock: this.#clock, timeoutMs: PEER_TIMEOUT_MS, maxBytes: MAX_MESSAGE_BYTES };
    return fetchReply(this.dispatcher, { method: 'POST', fields: [], ...encodeRequest(request) }, limits)
      .then(({ status, body }) => (status === 200 ? decodeReply(body) : undefined))
      .catch(() => undefined);
  }

  /** Closes all connections, including those of open calls. */
  close(): void {
    void this.dispatcher.destroy();
  }
}
