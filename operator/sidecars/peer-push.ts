// Tells the replicas of each gateway about each other. Every sidecar connects to every control replica, so nothing is
// stored or shared, and the replicas' keys never reach etcd.

import { Problem } from '../../lib/runtime/problem.ts';
import { readId } from '../../lib/wire/field.ts';
import type { ConnectResponse, GatewayPeer } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { type SidecarStream, toResponse } from './sidecar-stream.ts';
import { SnapshotSender } from './snapshot-sender.ts';

/** The maximum number of streams of one gateway. Each change is sent to all of them. */
const MAX_PEERS = 256;

type GatewayReplica = {
  /** Identifies its gateway, and is the topic of its stream. */
  readonly gateway: string;
  readonly peer: Pick<GatewayPeer, 'group' | 'address' | 'key' | 'protocolVersion'>;
};

/** Tracks the streams of gateway replicas. */
export class PeerPush {
  readonly #sender: SnapshotSender<GatewayReplica> = new SnapshotSender(
    ({ gateway }) => [this.#listPeers(gateway)],
    (gateway) => this.#sender.changed(gateway),
  );

  /**
   * Adds or replaces a stream's announcement. Only streams with the same `scope` and group see each other.
   * @throws Problem if the announcement is invalid, or the gateway has too many replicas.
   */
  set(stream: SidecarStream, scope: string, { group, address, key, protocolVersion }: GatewayPeer): void {
    const peer = { group, address, key };
    for (const [field, value] of Object.entries(peer)) readId(`gateway_peer.${field}`, value);
    this.#sender.unsubscribe(stream);
    const gateway = `${scope}\n${group}`;
    if (this.#sender.subscribersOf(gateway).size >= MAX_PEERS)
      throw new Problem('EXHAUSTED', `a gateway may have at most ${MAX_PEERS} replicas`);
    this.#sender.subscribe(stream, { gateway, peer: { ...peer, protocolVersion } }, gateway);
    this.#sender.changed(gateway);
  }

  #listPeers(gateway: string): ConnectResponse {
    const peers = Array.from(this.#sender.subscribersOf(gateway).values(), ({ peer }) => peer);
    return toResponse({ case: 'gatewayPeers', value: { peers } });
  }
}
