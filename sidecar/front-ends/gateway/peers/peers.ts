// The replicas of this gateway. The control plane only introduces them. They exchange their states directly, in
// heartbeats, so routing and draining keep working while it is unavailable.

import { hash } from 'node:crypto';
import { UPGRADE_FIRST } from '../../../../lib/admin/join-protocol.ts';
import type { Clock, Timer } from '../../../../lib/runtime/clock.ts';
import type { ReadinessCheck } from '../../../../lib/runtime/health-server.ts';
import { sleep, within } from '../../../../lib/runtime/wait.ts';
import { PeerState } from '../../../../proto/gen/flyball/v1/gateway_peer_pb.ts';
import type { ControlPeers, PeerAnnouncement } from '../../../control/control-peers.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import { readWholeBody } from '../../http/parsed-body.ts';
import { PEER_TIMEOUT_MS, Peer, toPeerId } from './peer.ts';
import {
  decodeRequest,
  encodeReply,
  type Heartbeat,
  MAX_MESSAGE_BYTES,
  type PeerReply,
  type PeerRequest,
  PROTOCOL_VERSION,
} from './peer-message.ts';
import type { PeerPort } from './peer-port.ts';

const HEARTBEAT_MS = 1_000;
const POLL_MS = 100;
/** A peer that the control plane no longer lists is forgotten after this many failed heartbeats. */
const MAX_FAILURES = 10;

const STATE_NAMES: Readonly<Record<number, string>> = {
  [PeerState.STARTING]: 'starting',
  [PeerState.READY]: 'ready',
  [PeerState.DRAINING]: 'draining',
  [PeerState.CLOSING]: 'draining',
};

/** Returns undefined if the request is not for this handler. */
type Handler = (request: PeerRequest) => PeerReply | Promise<PeerReply> | undefined;
type Hook = () => Promise<unknown>;
type Membership = {
  readonly port: PeerPort;
  readonly discovery: Pick<ControlPeers, 'announce' | 'onList'>;
  /** Returns the current group. Peers in another group count as unreachable. */
  group(): string;
};

/** Tracks the other replicas. There are none until `discover` is called. */
export class Peers {
  readonly #clock: Clock;
  readonly #say: (sentence: string) => void;
  /** The peers, by key. */
  readonly #peers = new Map<string, Peer>();
  readonly #handlers: Handler[] = [];
  readonly #hooks = { join: [] as Hook[], drain: [] as Hook[] };
  #listed = new Set<string>();
  #own: PeerAnnouncement = { group: '', address: '', key: '', protocolVersion: PROTOCOL_VERSION };
  #state: PeerState = PeerState.STARTING;
  #id = '';
  #membership: Membership | undefined;
  #timer: Timer | undefined;

  constructor(clock: Clock, say: (sentence: string) => void) {
    this.#clock = clock;
    this.#say = say;
    this.handle((request) => {
      if (request.case !== 'heartbeat') return undefined;
      const peer = this.#hear(request.value);
      // Assume that a new peer is reachable, so that all replicas agree by the time it is ready.
      if (peer !== undefined) peer.failures ??= 0;
      return { heartbeat: this.#heartbeat };
    });
  }

  get #heartbeat(): Heartbeat {
    return { peer: this.#own, state: this.#state };
  }

  /** The id by which peers know this replica. */
  get id(): string {
    return this.#id;
  }

  /** The check for `/readyz`. */
  get readiness(): ReadinessCheck {
    const detail = `This replica is ${STATE_NAMES[this.#state]}. Other ready replicas: ${this.ready.length}.`;
    return { name: 'gateway', ok: this.#state === PeerState.READY, detail };
  }

  /** The peers that replied to their last heartbeat, in any state. */
  get reachable(): readonly Peer[] {
    return [...this.#peers.values()].filter(
      ({ failures, group }) => failures === 0 && group === this.#own.group,
    );
  }

  /** The peers that can take new callers. */
  get ready(): readonly Peer[] {
    return this.reachable.filter(({ state }) => state === PeerState.READY);
  }

  /** The ready replicas in the order in which they serve this user, by rendezvous hashing. */
  rank(user: string): readonly (Peer | 'self')[] {
    const replicas = this.#state === PeerState.READY ? [...this.ready, 'self' as const] : this.ready;
    if (replicas.length < 2) return replicas;
    return replicas
      .map((replica) => ({
        replica,
        score: hash('sha256', (replica === 'self' ? this.#id : replica.id) + user),
      }))
      .sort((a, b) => (a.score < b.score ? 1 : -1))
      .map(({ replica }) => replica);
  }

  /** Whether this replica, or the peer with this id, has closed its port for calls. */
  isClosing(peerId: string | undefined): boolean {
    const peer = [...this.#peers.values()].find(({ id }) => id === peerId);
    return this.#state === PeerState.CLOSING || peer?.state === PeerState.CLOSING;
  }

  /** Adds a handler for the requests of peers. If it throws, the request fails. */
  handle(handler: Handler): void {
    this.#handlers.push(handler);
  }

  /** Runs `hook` once the replicas know each other, before this one takes callers. */
  onJoin(hook: Hook): void {
    this.#hooks.join.push(hook);
  }

  /** Runs `hook` after this replica's last call has ended, for up to PEER_TIMEOUT_MS. */
  onDrain(hook: Hook): void {
    this.#hooks.drain.push(hook);
  }

  /** Passes a peer's request to its handler. Rejects if there is none. */
  async serve(messages: Messages): Promise<void> {
    const body = await new Promise<Buffer | undefined>((resolve) =>
      readWholeBody(messages, MAX_MESSAGE_BYTES, (read) =>
        resolve(read.kind === 'whole' ? read.sent : undefined),
      ),
    );
    const request = body && decodeRequest(messages.request.target, body);
    const reply = request && (await this.#handlers.map((handler) => handler(request)).find(Boolean));
    if (reply === undefined) throw new Error('unknown request from a replica');
    const encoded = encodeReply(reply);
    messages.response.begin(200, ['content-length', String(encoded.length)]);
    messages.response.end(encoded);
  }

  /** Announces this replica and greets its peers. Takes ownership of the port. */
  async discover(membership: Membership): Promise<void> {
    const { address, key } = membership.port;
    this.#membership = membership;
    this.#own = { ...this.#own, address, key };
    this.#id = toPeerId(key);
    membership.discovery.onList = (peers) => {
      for (const peer of peers) {
        if (peer.protocolVersion > 0) this.#add(peer);
        else if (!this.#listed.has(peer.key))
          this.#say(
            `warning: the gateway replica at ${peer.address} is older than 0.7, and is skipped: ${UPGRADE_FIRST}`,
          );
      }
      this.#listed = new Set(peers.map((peer) => peer.key));
    };
    await within(this.#clock, PEER_TIMEOUT_MS, this.#announce(membership));
    this.#timer = this.#clock.every(HEARTBEAT_MS, () => {
      void this.#announce(membership);
      void this.#beatAll();
    });
    await this.#beatAll();
  }

  /**
   * Runs the `onJoin` hooks, and starts taking callers. A replica without policies would deny their calls, so it joins
   * in the background once it has some.
   */
  async join(hasPolicies: () => boolean): Promise<void> {
    if (!hasPolicies()) {
      void this.#joinLater(hasPolicies);
      return;
    }
    await Promise.allSettled(this.#hooks.join.map((hook) => hook()));
    if (this.#state === PeerState.STARTING) await this.enter(PeerState.READY);
  }

  /** Changes this replica's state. Resolves once the reachable peers know it. */
  async enter(state: PeerState): Promise<void> {
    this.#state = state;
    await Promise.all(this.reachable.map((peer) => this.#beat(peer)));
  }

  /** Runs the `onDrain` hooks, and closes all connections. */
  async close(): Promise<void> {
    await within(this.#clock, PEER_TIMEOUT_MS, Promise.allSettled(this.#hooks.drain.map((hook) => hook())));
    this.#timer?.cancel();
    this.#membership?.port.close();
    this.#membership = undefined;
    for (const peer of this.#peers.values()) peer.close();
    this.#peers.clear();
  }

  async #joinLater(hasPolicies: () => boolean): Promise<void> {
    while (!hasPolicies()) {
      await sleep(this.#clock, POLL_MS, { ref: false });
      if (this.#membership === undefined) return;
    }
    await this.#membership?.discovery.announce(this.#own);
    await this.#beatAll();
    await this.join(hasPolicies);
  }

  async #announce(membership: Membership): Promise<void> {
    const group = membership.group();
    if (group === this.#own.group) return;
    if (this.ready.length > 0)
      this.#say(
        'warning: a key has changed, so this replica works apart from those that have the old one; set --peer-group to prevent that',
      );
    this.#own = { ...this.#own, group };
    await membership.discovery.announce(this.#own);
  }

  #add(announced: PeerAnnouncement): Peer | undefined {
    if (announced.key === this.#own.key || !URL.canParse(`https://${announced.address}`)) return undefined;
    return this.#peers.getOrInsertComputed(announced.key, () => new Peer(announced, this.#clock));
  }

  /** Records a heartbeat or its reply. Returns its sender, unless the message is invalid. */
  #hear({ peer: announced, state }: Heartbeat): Peer | undefined {
    const peer = announced && this.#add(announced);
    if (announced === undefined || peer === undefined) return undefined;
    peer.group = announced.group;
    // Heartbeats may overtake each other, so keep the later state.
    if (state > peer.state) peer.state = state;
    return peer;
  }

  async #beatAll(): Promise<void> {
    for (const [key, peer] of this.#peers) {
      if ((peer.failures ?? 0) < MAX_FAILURES || this.#listed.has(key)) continue;
      this.#peers.delete(key);
      peer.close();
    }
    await Promise.all([...this.#peers.values()].map((peer) => this.#beat(peer)));
  }

  async #beat(peer: Peer): Promise<void> {
    const reply = await peer.request({ case: 'heartbeat', value: this.#heartbeat });
    if (this.#membership === undefined) return;
    if (reply?.heartbeat !== undefined) {
      this.#hear(reply.heartbeat);
      if (peer.failures) this.#say(`the gateway replica at ${peer.address} is reachable again`);
      peer.failures = 0;
      return;
    }
    if (!peer.failures && peer.state < PeerState.DRAINING)
      this.#say(
        `warning: the gateway replica at ${peer.address} is unreachable, and is skipped; if it is running, check its --peer-listen and the firewall`,
      );
    peer.failures = (peer.failures ?? 0) + 1;
    for (const withdraw of peer.offers) withdraw();
  }
}
