// The reservations of gRPC clients. Each ends exactly once. Normally its client settles it. Otherwise it is charged the
// reserved amounts when its TTL expires, its connection closes or the sidecar stops. A later request for an ended
// reservation returns how it ended.

import { randomFillSync } from 'node:crypto';
import { fromBase32, PAIRS } from '../../../core/common/base32.ts';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { Ending } from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { asReserved, type ReportedUsage, toCharged } from './reported-usage.ts';
import type { GrpcConnection, Reservation } from './reservation.ts';

/** Maximum open reservations, in total and per connection. A call claims capacity before it is decided. */
export const MAX_OPEN = 16_384;
export const MAX_OPEN_PER_CONNECTION = 1_024;

/**
 * The number of table rows. It ensures that an ended reservation is remembered until at least MAX_OPEN more have been
 * made.
 */
const ROWS = 2 * MAX_OPEN;

/** Maximum lifetime of a reservation. It also applies to connection-bound reservations, which have no TTL. */
export const MAX_TTL_MS = 86_400_000;

/** The result of looking up a reservation id. */
export type FoundReservation =
  | { readonly kind: 'open'; readonly reservation: Reservation }
  | { readonly kind: 'ended'; readonly ending: Ending };

/** The parameters of a new reservation. */
export type OpenedReservation = Pick<Reservation, 'allowed' | 'reserved' | 'tool' | 'connection'> & {
  /** The TTL, or undefined if the reservation ends with its connection. */
  readonly ttlMs: number | undefined;
};

/** Open reservations, and recently ended ones. */
export class ReservationRegistry {
  readonly #clock: Clock;
  readonly #table = new ReservationTable<Reservation, Ending>(ROWS);
  readonly #released: () => void;
  #claims = 0;

  /** `released` is called whenever capacity is freed. */
  constructor(released: () => void, clock: Clock) {
    this.#clock = clock;
    this.#released = released;
  }

  /** The number of open reservations and pending reserve calls. */
  get claims(): number {
    return this.#claims;
  }

  /**
   * Claims capacity for one reservation, and returns false if none is left. The claim ends when `release` is called or
   * the reservation ends.
   */
  claim(connection: GrpcConnection): boolean {
    if (this.#claims >= MAX_OPEN || connection.claims >= MAX_OPEN_PER_CONNECTION) return false;
    this.#claims += 1;
    connection.claims += 1;
    return true;
  }

  /** Releases a claim, for example for a call that was not allowed. */
  release(connection: GrpcConnection): void {
    this.#claims -= 1;
    connection.claims -= 1;
    this.#released();
  }

  /** Opens a reservation using previously claimed capacity, and returns its id. */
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
    opened.at = this.#table.insert(opened);
    if (ttlMs === undefined) opened.connection.bound.add(opened);
    else opened.ttlTimer = this.#expireAfter(ttlMs, opened);
    return this.#table.idOf(opened.at);
  }

  /** The reservation with this id; undefined if it is unknown or was evicted. */
  find(id: string): FoundReservation | undefined {
    const at = this.#table.find(id);
    if (at === undefined) return undefined;
    const reservation = this.#table.openAt(at);
    return reservation === undefined
      ? { kind: 'ended', ending: this.#table.endingAt(at) }
      : { kind: 'open', reservation };
  }

  /** Resets the TTL to `ttlMs`. Returns false if the reservation is bound to its connection. */
  renew(reservation: Reservation, ttlMs: number): boolean {
    if (reservation.ttlTimer === undefined) return false;
    reservation.ttlTimer?.cancel();
    reservation.ttlTimer = this.#expireAfter(ttlMs, reservation);
    reservation.allowed.expireAfter(ttlMs);
    return true;
  }

  /** Ends an open reservation with the usage that its client reported. */
  settle(reservation: Reservation, usage: ReportedUsage): void {
    this.#end(reservation, Ending.SETTLED, usage);
  }

  /** Ends the reservations that are bound to a closed connection. */
  connectionClosed({ bound }: GrpcConnection): void {
    for (const reservation of bound.all())
      this.#end(reservation, Ending.CONNECTION_CLOSED, asReserved(reservation, 'client-abort'));
  }

  /** Ends all reservations that are still open. */
  stop(): void {
    for (const reservation of this.#table.open())
      this.#end(reservation, Ending.STOPPED, asReserved(reservation, 'shutdown'));
  }

  #expireAfter(ttlMs: number, reservation: Reservation): Timer {
    const expire = (): void =>
      this.#end(reservation, Ending.EXPIRED, asReserved(reservation, 'client-abort'));
    return this.#clock.after(ttlMs, expire).unref();
  }

  #end(reservation: Reservation, ending: Ending, usage: ReportedUsage): void {
    const { connection, ttlTimer, allowed } = reservation;
    this.#table.end(reservation.at, ending);
    if (ttlTimer === undefined) connection.bound.remove(reservation);
    else ttlTimer?.cancel();
    this.release(connection);
    allowed.settle({
      ...usage,
      actual: toCharged(reservation, usage),
      status: 0,
      failure: undefined,
      estimateError: undefined,
    });
  }
}

/** Random numbers are fetched in batches, because a system call per number would dominate the cost. */
const POOL_NUMBERS = 1_024;

const ROW_LENGTH = 4;
const SECRET_LENGTH = 6;
const ID_LENGTH = ROW_LENGTH + 2 * SECRET_LENGTH;
const SECRET_MASK = 2 ** 30 - 1;
const PAIR_MASK = 1_023;

// The table of reservations and their ids. An id has a 20-bit row index and 60 random bits, so a client cannot guess
// another's id. Ended reservations are kept as numbers in arrays, because an object for each would fill the old
// generation and slow the garbage collector.

/**
 * A table of open reservations, which also records how each row's last reservation ended. It supports at most 2^20
 * rows.
 */
class ReservationTable<Reservation, Ending extends number> {
  readonly #open: (Reservation | undefined)[];
  readonly #secrets: Int32Array;
  readonly #endings: Uint8Array;
  readonly #pool = new Int32Array(POOL_NUMBERS);
  #pooled = 0;
  #next = 0;

  /**
   * `rows` must exceed the maximum number of open reservations. The more spare rows there are, the longer ended
   * reservations are remembered.
   */
  constructor(rows: number) {
    this.#open = new Array<Reservation | undefined>(rows).fill(undefined);
    this.#secrets = new Int32Array(2 * rows);
    this.#endings = new Uint8Array(rows);
  }

  /** Stores a reservation in the next free row, overwriting any ended reservation. */
  insert(reservation: Reservation): number {
    // Most rows are free, so the search is short.
    while (this.#open[this.#next] !== undefined) this.#next = (this.#next + 1) % this.#open.length;
    const row = this.#next;
    this.#next = (row + 1) % this.#open.length;
    this.#open[row] = reservation;
    this.#secrets[2 * row] = this.#random();
    this.#secrets[2 * row + 1] = this.#random();
    return row;
  }

  /** The id of the reservation in this row: 16 characters. */
  idOf(row: number): string {
    const high = this.#secrets[2 * row] as number;
    const low = this.#secrets[2 * row + 1] as number;
    return pair(row >> 10) + pair(row) + triple(high) + triple(low);
  }

  /** Returns the row for an id, or undefined if the id is invalid or its reservation was evicted. */
  find(id: string): number | undefined {
    if (id.length !== ID_LENGTH) return undefined;
    const row = fromBase32(id, 0, ROW_LENGTH);
    const middle = ROW_LENGTH + SECRET_LENGTH;
    const isKnown =
      this.#secrets[2 * row] === fromBase32(id, ROW_LENGTH, middle) &&
      this.#secrets[2 * row + 1] === fromBase32(id, middle, ID_LENGTH) &&
      (this.#open[row] !== undefined || this.#endings[row] !== 0);
    return isKnown ? row : undefined;
  }

  /** The reservation in a row; undefined if it has ended. */
  openAt(row: number): Reservation | undefined {
    return this.#open[row];
  }

  /** How the reservation in this row ended. */
  endingAt(row: number): Ending {
    return this.#endings[row] as Ending; // The cast is safe because only `end` writes these values.
  }

  /** Marks the reservation in this row as ended. `ending` is a number from 1 to 255. */
  end(row: number, ending: Ending): void {
    this.#open[row] = undefined;
    this.#endings[row] = ending;
  }

  /** All open reservations. */
  open(): Reservation[] {
    return this.#open.filter((reservation) => reservation !== undefined);
  }

  #random(): number {
    if (this.#pooled === 0) {
      randomFillSync(this.#pool);
      this.#pooled = POOL_NUMBERS;
    }
    this.#pooled -= 1;
    return (this.#pool[this.#pooled] as number) & SECRET_MASK;
  }
}

function pair(bits: number): string {
  return PAIRS[bits & PAIR_MASK] as string; // The table has an entry for every 10-bit value.
}

function triple(bits: number): string {
  return pair(bits >> 20) + pair(bits >> 10) + pair(bits);
}
