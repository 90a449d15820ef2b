// Where reservations stand, and the ids that name the places: two times ten bits of place, and six times ten random bits, so
// that nobody can guess the id of somebody else's. What is kept of one that has ended are numbers in arrays: an object for
// each would fill the old generation, and with it the collector's time.

import { randomFillSync } from 'node:crypto';
import { fromBase32, PAIRS } from '../../core/common/base32.ts';

/** Random numbers are fetched many at a time: a system call for each would cost more than the rest. */
const POOL_NUMBERS = 1_024;

const PLACE_LENGTH = 4;
const SECRET_LENGTH = 6;
const ID_LENGTH = PLACE_LENGTH + 2 * SECRET_LENGTH;
const SECRET_MASK = 2 ** 30 - 1;
const PAIR_MASK = 1_023;

/** Open reservations by place, and which ones stood there last. At most 2^20 places. */
export class ReservationPlaces<Reservation, Ending extends number> {
  readonly #open: (Reservation | undefined)[];
  readonly #secrets: Int32Array;
  readonly #endings: Uint8Array;
  readonly #pool = new Int32Array(POOL_NUMBERS);
  #pooled = 0;
  #next = 0;

  /** More places than may be open at once: what is over is for how long ended ones are remembered. */
  constructor(places: number) {
    this.#open = new Array<Reservation | undefined>(places).fill(undefined);
    this.#secrets = new Int32Array(2 * places);
    this.#endings = new Uint8Array(places);
  }

  /** A place for a new one; the one that ended here longest ago is forgotten. */
  take(reservation: Reservation): number {
    // Most places are free, so the next one is near.
    while (this.#open[this.#next] !== undefined) this.#next = (this.#next + 1) % this.#open.length;
    const place = this.#next;
    this.#next = (place + 1) % this.#open.length;
    this.#open[place] = reservation;
    this.#secrets[2 * place] = this.#random();
    this.#secrets[2 * place + 1] = this.#random();
    return place;
  }

  /** The id of the reservation at this place: 16 characters. */
  idOf(place: number): string {
    const high = this.#secrets[2 * place] as number;
    const low = this.#secrets[2 * place + 1] as number;
    return pair(place >> 10) + pair(place) + triple(high) + triple(low);
  }

  /** The place that an id names; undefined for any other text, and for what has been forgotten. */
  find(id: string): number | undefined {
    if (id.length !== ID_LENGTH) return undefined;
    const place = fromBase32(id, 0, PLACE_LENGTH);
    const middle = PLACE_LENGTH + SECRET_LENGTH;
    const isKnown =
      this.#secrets[2 * place] === fromBase32(id, PLACE_LENGTH, middle) &&
      this.#secrets[2 * place + 1] === fromBase32(id, middle, ID_LENGTH) &&
      (this.#open[place] !== undefined || this.#endings[place] !== 0);
    return isKnown ? place : undefined;
  }

  /** The reservation at a place; undefined where it has ended. */
  openAt(place: number): Reservation | undefined {
    return this.#open[place];
  }

  /** How the one at this place ended. */
  endingAt(place: number): Ending {
    return this.#endings[place] as Ending; // Written by `end` alone.
  }

  /** It has ended in this way, a number from 1 to 255. */
  end(place: number, ending: Ending): void {
    this.#open[place] = undefined;
    this.#endings[place] = ending;
  }

  /** Those that are open. */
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
  return PAIRS[bits & PAIR_MASK] as string; // There is one for every ten bits.
}

function triple(bits: number): string {
  return pair(bits >> 20) + pair(bits >> 10) + pair(bits);
}
