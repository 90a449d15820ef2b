// Routes each request to one replica of the gateway: a request about a task, reservation, redirect or decision to the
// replica that issued its id, and any other to the replica of its user. A forwarded request is never forwarded again.

import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { type Fields, fieldValue, withoutFields } from '../../../transport/http1/fields.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import type { Caller } from '../callers/caller-access.ts';
import { offer } from '../offer.ts';
import { OfferedBody } from '../offered-body.ts';
import type { Peer } from './peer.ts';
import { CALL_HEADERS, encodeCall } from './peer-message.ts';
import type { Peers } from './peers.ts';

const ID_IN_PATH =
  /^(?:\/run\/[^/]+)?(?:\/@[^/]+)?\/v1\/(?:tasks|reservations|redirects|decisions|mcp\/[^/]+\/response)\/([\w-]{1,128})/;
/** A location may begin with the prefix of a proxy. */
const ID_IN_LOCATION = /^(?:\/[^/]+)*\/v1\/(?:tasks|redirects)\/([\w-]{1,128})$/;
/** The number of task and redirect ids to remember. A request about an older one is routed by its user. */
const MAX_LOCATIONS = 10_000;

type Replica = Peer | 'self';

export class Router {
  readonly #peers: Peers;
  readonly #clock: Clock;
  readonly #hasDecision: (id: string) => boolean;
  readonly #reservations = new Set<string>();
  /** The id of the reservation that each open response stands for. */
  readonly #reservationOf = new WeakMap<object, string>();
  readonly #locations = new BoundedMap<true>(MAX_LOCATIONS);

  constructor(peers: Peers, clock: Clock, hasDecision: (id: string) => boolean) {
    this.#peers = peers;
    this.#clock = clock;
    this.#hasDecision = hasDecision;
    peers.handle((request) =>
      request.case === 'hasIssued' ? { isConfirmed: this.#hasIssued(request.value) } : undefined,
    );
  }

  /** Records the ids in the headers of a response of this replica's sidecar. */
  recordIds(response: object, fields: Fields): void {
    const [location, reservation] = [fieldValue(fields, 'location'), fieldValue(fields, 'reservation-id')];
    const id = location && ID_IN_LOCATION.exec(location)?.[1];
    if (id) this.#locations.setNewest(id, true);
    if (reservation === undefined) return;
    this.#reservations.add(reservation);
    this.#reservationOf.set(response, reservation);
  }

  /** Call when a response has ended, which also ends its reservation. */
  forgetIdsOf(response: object): void {
    this.#reservations.delete(this.#reservationOf.get(response) ?? '');
  }

  /**
   * Forwards the request if a peer should serve it. If this replica must, the body stays unread, and the result is
   * undefined or resolves to false.
   */
  forward(messages: Messages, caller: Caller): Promise<boolean> | undefined {
    const id = ID_IN_PATH.exec(messages.request.target)?.[1];
    if (id !== undefined)
      return this.#findIssuer(id).then((issuer) =>
        this.#offerInTurn(new Set([...issuer, ...this.#peers.rank(caller.user)]), messages, caller),
      );
    const replicas = this.#peers.rank(caller.user);
    return (replicas[0] ?? 'self') === 'self' ? undefined : this.#offerInTurn(replicas, messages, caller);
  }

  async #offerInTurn(replicas: Iterable<Replica>, given: Messages, caller: Caller): Promise<boolean> {
    const request = { ...given.request, fields: withoutFields(given.request.fields, CALL_HEADERS) };
    const body = new OfferedBody(given.body);
    for (const replica of replicas) {
      if (replica === 'self' || !given.connection.isOpen) break;
      const { dispatcher, offers: pending } = replica;
      const fields = encodeCall(caller, this.#peers.id);
      const options = { dispatcher, pending, body, clock: this.#clock, fields };
      const outcome = await offer({ ...given, request }, options);
      if (outcome === 'responded' || outcome === 'interrupted') return true;
    }
    return false;
  }

  #hasIssued(id: string): boolean {
    return this.#reservations.has(id) || this.#locations.get(id) === true || this.#hasDecision(id);
  }

  /** The replica that issued the id, if any. The issuer still checks that the id belongs to the caller. */
  async #findIssuer(id: string): Promise<readonly Replica[]> {
    if (this.#hasIssued(id)) return ['self'];
    const ask = async (peer: Peer) =>
      (await peer.request({ case: 'hasIssued', value: id }))?.isConfirmed ? [peer] : [];
    return (await Promise.all(this.#peers.reachable.map(ask))).flat();
  }
}
