// The slots that hold reservations, and their ids. An id has 20 bits of slot and 60 random bits, so a client cannot
// guess another's id. Ended reservations are kept as numbers in arrays, because an object for each would fill the old
// generation and slow the garbage collector.

import { randomFillSync } from 'node:crypto';
import { fromBase32, PAIRS } from '../../core/common/base32.ts';

/** Random numbers are fetched in batches, because one system call each would be the largest cost. */
const POOL_NUMBERS = 1_024;

const SLOT_LENGTH = 4;
const SECRET_LENGTH = 6;
const ID_LENGTH = SLOT_LENGTH + 2 * SECRET_LENGTH;
const SECRET_MASK = 2 ** 30 - 1;
const PAIR_MASK = 1_023;

/** Open reservations by slot, and how each slot's last reservation ended. At most 2^20 slots. */
export class ReservationSlots<Reservation, Ending extends number> {
  readonly #open: (Reservation | undefined)[];
  readonly #secrets: Int32Array;
  readonly #endings: Uint8Array;
  readonly #pool = new Int32Array(POOL_NUMBERS);
  #pooled = 0;
  #next = 0;

  /** Give more slots than may be open at once. The surplus determines how long ended reservations are remembered. */
  constructor(slots: number) {
    this.#open = new Array<Reservation | undefined>(slots).fill(undefined);
    this.#secrets = new Int32Array(2 * slots);
    this.#endings = new Uint8Array(slots);
  }

  /** Takes the next free slot for a reservation, and forgets the ended one that was there. */
  take(reservation: Reservation): number {
    // Most slots are free, so the search is short.
    while (this.#open[this.#next] !== undefined) this.#next = (this.#next + 1) % this.#open.length;
    const slot = this.#next;
    this.#next = (slot + 1) % this.#open.length;
    this.#open[slot] = reservation;
    this.#secrets[2 * slot] = this.#random();
    this.#secrets[2 * slot + 1] = this.#random();
    return slot;
  }

  /** The id of the reservation in this slot: 16 characters. */
  idOf(slot: number): string {
    const high = this.#secrets[2 * slot] as number;
    const low = this.#secrets[2 * slot + 1] as number;
    return pair(slot >> 10) + pair(slot) + triple(high) + triple(low);
  }

  /** The slot that an id names. Undefined for any other text, and for a forgotten reservation. */
  find(id: string): number | undefined {
    if (id.length !== ID_LENGTH) return undefined;
    const slot = fromBase32(id, 0, SLOT_LENGTH);
    const middle = SLOT_LENGTH + SECRET_LENGTH;
    const isKnown =
      this.#secrets[2 * slot] === fromBase32(id, SLOT_LENGTH, middle) &&
      this.#secrets[2 * slot + 1] === fromBase32(id, middle, ID_LENGTH) &&
      (this.#open[slot] !== undefined || this.#endings[slot] !== 0);
    return isKnown ? slot : undefined;
  }

  /** The reservation in a slot; undefined if it has ended. */
  openAt(slot: number): Reservation | undefined {
    return this.#open[slot];
  }

  /** How the reservation in this slot ended. */
  endingAt(slot: number): Ending {
    return this.#endings[slot] as Ending; // Written by `end` alone.
  }

  /** Marks the reservation in this slot as ended. `ending` is a number from 1 to 255. */
  end(slot: number, ending: Ending): void {
    this.#open[slot] = undefined;
    this.#endings[slot] = ending;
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
  return PAIRS[bits & PAIR_MASK] as string; // There is one for every ten bits.
}

function triple(bits: number): string {
  return pair(bits >> 20) + pair(bits >> 10) + pair(bits);
}
