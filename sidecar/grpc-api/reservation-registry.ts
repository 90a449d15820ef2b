// The reservations of gRPC clients. Each ends exactly once. Either its client settles it, or it is charged as reserved
// when its ttl expires, its connection closes or the sidecar stops. The first ending wins, and later requests get it in
// their response.

import { Ending } from '../../proto/gen/flyball/v1/limits_service_pb.ts';
import { asReserved, type ReportedUse } from './reported-use.ts';
import type { GrpcConnection, Reservation } from './reservation.ts';
import { ReservationSlots } from './reservation-slots.ts';

/** The most open reservations in total and per connection. A call claims its room before it is decided. */
export const MAX_OPEN = 16_384;
export const MAX_OPEN_PER_CONNECTION = 1_024;

/** An ended reservation is remembered until at least MAX_OPEN others have been made. */
const SLOTS = 2 * MAX_OPEN;

/** A reservation without a ttl lives as long as its connection, and no longer than this. */
export const MAX_TTL_MS = 86_400_000;

/** The result of looking up a reservation id. */
export type FoundReservation =
  | { readonly kind: 'open'; readonly reservation: Reservation }
  | { readonly kind: 'ended'; readonly ending: Ending };

/** What a reservation is opened with. */
export type OpenedReservation = Pick<Reservation, 'allowed' | 'reserved' | 'tool' | 'connection'> & {
  /** Undefined: it ends with its connection. */
  readonly ttlMs: number | undefined;
};

/** Open reservations, and recently ended ones. */
export class ReservationRegistry {
  readonly #slots = new ReservationSlots<Reservation, Ending>(SLOTS);
  readonly #released: () => void;
  #claims = 0;

  /** `released` is called whenever room becomes free. */
  constructor(released: () => void) {
    this.#released = released;
  }

  /** Reservations that are open, and calls that may become one. */
  get claims(): number {
    return this.#claims;
  }

  /** Claims room for one reservation; false if there is none. The claim ends with `release` or with the reservation. */
  claim(connection: GrpcConnection): boolean {
    if (this.#claims >= MAX_OPEN || connection.claims >= MAX_OPEN_PER_CONNECTION) return false;
    this.#claims += 1;
    connection.claims += 1;
    return true;
  }

  /** Releases a claim, such as that of a call that was not allowed. */
  release(connection: GrpcConnection): void {
    this.#claims -= 1;
    connection.claims -= 1;
    this.#released();
  }

  /** Opens a reservation in the claimed room and returns its id. */
  open({ ttlMs, allowed, reserved, tool, connection }: OpenedReservation): string {
    allowed.expireAfter(ttlMs ?? MAX_TTL_MS);
    const opened: Reservation = {
      at: 0,
      place: 0,
      allowed,
      reserved,
      tool,
      connection,
      ttlTimer: undefined,
    };
    opened.at = this.#slots.take(opened);
    if (ttlMs === undefined) opened.connection.bound.add(opened);
    else opened.ttlTimer = this.#expireAfter(ttlMs, opened);
    return this.#slots.idOf(opened.at);
  }

  /** The reservation with this id; undefined if it is unknown or forgotten. */
  find(id: string): FoundReservation | undefined {
    const at = this.#slots.find(id);
    if (at === undefined) return undefined;
    const reservation = this.#slots.openAt(at);
    return reservation === undefined
      ? { kind: 'ended', ending: this.#slots.endingAt(at) }
      : { kind: 'open', reservation };
  }

  /** Restarts the ttl with this length. False if the reservation is bound to its connection. */
  renew(reservation: Reservation, ttlMs: number): boolean {
    if (reservation.ttlTimer === undefined) return false;
    clearTimeout(reservation.ttlTimer);
    reservation.ttlTimer = this.#expireAfter(ttlMs, reservation);
    reservation.allowed.expireAfter(ttlMs);
    return true;
  }

  /** Ends an open reservation with the usage that its client reported. */
  settle(reservation: Reservation, use: ReportedUse): void {
    this.#end(reservation, Ending.SETTLED, use);
  }

  /** Ends the reservations that are bound to a closed connection. */
  connectionClosed({ bound }: GrpcConnection): void {
    for (const reservation of bound.all())
      this.#end(reservation, Ending.CONNECTION_CLOSED, asReserved(reservation, 'client-abort'));
  }

  /** Ends all reservations that are still open. */
  stop(): void {
    for (const reservation of this.#slots.open())
      this.#end(reservation, Ending.STOPPED, asReserved(reservation, 'shutdown'));
  }

  #expireAfter(ttlMs: number, reservation: Reservation): NodeJS.Timeout {
    const expire = (): void =>
      this.#end(reservation, Ending.EXPIRED, asReserved(reservation, 'client-abort'));
    return setTimeout(expire, ttlMs).unref();
  }

  #end(reservation: Reservation, ending: Ending, use: ReportedUse): void {
    const { connection, ttlTimer, allowed } = reservation;
    this.#slots.end(reservation.at, ending);
    if (ttlTimer === undefined) connection.bound.remove(reservation);
    else clearTimeout(ttlTimer);
    this.release(connection);
    allowed.settle({ ...use, status: 0, failure: undefined, estimateError: undefined });
  }
}
