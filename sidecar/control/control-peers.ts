// Announces a gateway replica to every control replica, and receives the other replicas of its gateway.

import type { GatewayPeer } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

/** How to reach a gateway replica. See `GatewayPeer` in control_service.proto. */
export type PeerAnnouncement = Readonly<Pick<GatewayPeer, 'group' | 'address' | 'key' | 'protocolVersion'>>;

type Stream = Pick<ReplicaStream, 'send'>;

/** Peer discovery. It sends nothing until `announce` is called. */
export class ControlPeers {
  /** Receives the replicas that any connected control replica lists, including this one. An outage causes no call. */
  onList: ((peers: readonly PeerAnnouncement[]) => void) | undefined;
  readonly #streams: () => readonly Stream[];
  readonly #sent = new WeakMap<Stream, PeerAnnouncement>();
  readonly #lists = new WeakMap<Stream, readonly PeerAnnouncement[]>();
  readonly #listed = Promise.withResolvers<void>();
  #own: PeerAnnouncement | undefined;

  /** `streams` returns the streams that are connected now. */
  constructor(streams: () => readonly Stream[]) {
    this.#streams = streams;
  }

  /** Replaces the announcement. Resolves once any list has arrived. */
  announce(own: PeerAnnouncement): Promise<void> {
    this.#own = own;
    this.connect();
    return this.#listed.promise;
  }

  /** Call this when the streams may have changed. */
  connect(): void {
    const value = this.#own;
    if (value === undefined) return;
    for (const stream of this.#streams()) {
      if (this.#sent.get(stream) !== value) stream.send({ message: { case: 'gatewayPeer', value } });
      this.#sent.set(stream, value);
    }
  }

  receive(stream: Stream, peers: readonly PeerAnnouncement[]): void {
    this.#lists.set(stream, peers);
    this.onList?.(this.#streams().flatMap((each) => this.#lists.get(each) ?? []));
    this.#listed.resolve();
  }
}
