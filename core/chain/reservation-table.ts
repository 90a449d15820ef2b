// Open reservations as a structure of arrays, so that making one allocates no object.
// A row is reused after its reservation has ended, under a new id.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { CallCost } from '../call/cost.ts';
import type { CostVector } from '../call/unit.ts';
import type { Chain } from './chain.ts';

/** Identifies one open reservation. Ids are never reused, so a stale id matches nothing. */
export type ReservationId = number;

/** The index of an open reservation in the table's arrays. */
export type Place = number;

/** The result of `find` if no open reservation has the id. */
export const NO_PLACE: Place = -1;

/** An open reservation is settled as reserved after this long without a top-up or renewal. */
export const RESERVATION_DEADLINE_MS = 15 * 60_000;

/** At most 2^20 reservations are open. The other bits of an id count how often its row was used. */
const MAX_PLACES = 2 ** 20;

/** The row of an id is its low bits. The mask also works for ids beyond 32 bits. */
const PLACE_MASK = MAX_PLACES - 1;

const INITIAL_PLACES = 64;

/** What a running call was charged beyond its reservation, by position in the chain. */
export type TopUp = {
  readonly amounts: Float64Array;
  /** The mark of each bucket's first top-up. Later top-ups are refunded as if they had been made then. */
  readonly marks: Float64Array;
};

/** The chain, cost and deadline of each open reservation. */
export class ReservationTable {
  #ids = new Float64Array(INITIAL_PLACES);
  #marks = new Float64Array(INITIAL_PLACES);
  #startedAtMs = new Float64Array(INITIAL_PLACES);
  #deadlineMs = new Float64Array(INITIAL_PLACES);
  readonly #chains: (Chain | undefined)[] = [];
  readonly #costs: CallCost[] = [];
  /** Charges by position in the chain, if they differ from the cost. */
  readonly #adjusted: (Float64Array | undefined)[] = [];
  readonly #toppedUp: (TopUp | undefined)[] = [];
  readonly #usedSoFar: (CostVector | undefined)[] = [];
  readonly #releasedMarks: (number | undefined)[] = [];
  readonly #free: Place[] = [];
  #changes = 0;

  /** A counter that rises whenever a reservation is opened, reports use or ends. */
  get changes(): number {
    return this.#changes;
  }

  /** Reservations that are open. */
  get size(): number {
    return this.#chains.length - this.#free.length;
  }

  /** Opens a reservation over this chain. Its charges are those of `cost`, unless `adjust` overrides them. */
  open(chain: Chain, cost: CallCost, mark: number, nowMs: number): Place {
    const place = this.#free.pop() ?? this.#newPlace(cost);
    this.#changes += 1;
    this.#chains[place] = chain;
    this.#costs[place] = cost;
    this.#marks[place] = mark;
    this.#startedAtMs[place] = nowMs;
    this.#deadlineMs[place] = nowMs + RESERVATION_DEADLINE_MS;
    return place;
  }

  /** The row of an open reservation, or NO_ROW. */
  find(reservation: ReservationId): Place {
    const place = reservation & PLACE_MASK;
    return this.#chains[place] !== undefined && this.#ids[place] === reservation ? place : NO_PLACE;
  }

  /** Ends the reservation. Its id is stale from now on. */
  close(place: Place): void {
    this.#changes += 1;
    this.#chains[place] = undefined;
    this.#adjusted[place] = undefined;
    this.#toppedUp[place] = undefined;
    this.#usedSoFar[place] = undefined;
    this.#releasedMarks[place] = undefined;
    this.#ids[place] = this.idOf(place) + MAX_PLACES;
    this.#free.push(place);
  }

  idOf(place: Place): ReservationId {
    return this.#ids[place] as number;
  }

  /** The chain of an open reservation. */
  chainOf(place: Place): Chain {
    return this.#chains[place] as Chain; // Open places have one.
  }

  /** The cost with which the reservation was made. */
  costOf(place: Place): CallCost {
    return this.#costs[place] as CallCost; // As above.
  }

  /** The initial charges by position in the chain; undefined if they are those of the cost. */
  adjustedOf(place: Place): Float64Array | undefined {
    return this.#adjusted[place];
  }

  /** Returns an array for the caller to fill with initial charges that differ from the cost. */
  adjust(place: Place): Float64Array {
    const amounts = new Float64Array(this.chainOf(place).slots.length);
    this.#adjusted[place] = amounts;
    return amounts;
  }

  /** Adds `amount` to the initial charge at this position. */
  raise(place: Place, at: number, amount: number): void {
    const cost = this.costOf(place);
    const amounts =
      this.#adjusted[place] ??
      Float64Array.from(this.chainOf(place).chargeAt, (chargeAt) => cost[chargeAt] as number);
    amounts[at] = (amounts[at] as number) + amount;
    this.#adjusted[place] = amounts;
  }

  /** The reservation's top-ups; undefined if there are none. */
  toppedUpOf(place: Place): TopUp | undefined {
    return this.#toppedUp[place];
  }

  /** The reservation's top-ups, for the caller to modify. Created on first use. */
  topUp(place: Place): TopUp {
    const known = this.#toppedUp[place];
    if (known !== undefined) return known;
    const { length } = this.chainOf(place).slots;
    const added = { amounts: new Float64Array(length), marks: new Float64Array(length) };
    this.#toppedUp[place] = added;
    return added;
  }

  /** What the call has certainly used so far, by unit; undefined before its first report. */
  usedSoFarOf(place: Place): CostVector | undefined {
    return this.#usedSoFar[place];
  }

  /** Records what the call has used so far. */
  use(place: Place, usedSoFar: CostVector): void {
    this.#usedSoFar[place] = usedSoFar;
    this.#changes += 1;
  }

  /** The mark under which the buckets recorded the initial charges. */
  markOf(place: Place): number {
    return this.#marks[place] as number;
  }

  /** Records the end of `Engine.withhold`. Buckets that refill evenly keep the charge under this mark from now on. */
  release(place: Place, mark: number): void {
    this.#releasedMarks[place] = mark;
  }

  /** The mark from `release`; undefined if the reservation was not released. */
  releasedMarkOf(place: Place): number | undefined {
    return this.#releasedMarks[place];
  }

  startedAtMs(place: Place): number {
    return this.#startedAtMs[place] as number;
  }

  /** Moves the deadline to `ttlMs` from now. */
  renew(place: Place, ttlMs: number, nowMs: number): void {
    this.#deadlineMs[place] = nowMs + ttlMs;
  }

  /** Calls `visit` for every open reservation whose chain has this bucket, with the bucket's position in the chain. */
  forEachAt(slot: Slot, visit: (place: Place, at: number) => void): void {
    for (let place = 0; place < this.#chains.length; place++) {
      const at = this.#chains[place]?.slots.indexOf(slot) ?? -1;
      if (at >= 0) visit(place, at);
    }
  }

  /** Open reservations whose deadline has passed. */
  overdue(nowMs: number): ReservationId[] {
    return this.#chains.flatMap((chain, place) =>
      chain !== undefined && (this.#deadlineMs[place] as number) <= nowMs ? [this.idOf(place)] : [],
    );
  }

  #newPlace(cost: CallCost): Place {
    const place = this.#chains.length;
    if (place === MAX_PLACES) throw new Error(`more than ${MAX_PLACES} open reservations`);
    if (place === this.#ids.length) this.#grow();
    this.#chains.push(undefined);
    this.#costs.push(cost);
    this.#adjusted.push(undefined);
    this.#toppedUp.push(undefined);
    this.#usedSoFar.push(undefined);
    this.#releasedMarks.push(undefined);
    this.#ids[place] = place;
    return place;
  }

  #grow(): void {
    this.#ids = doubled(this.#ids);
    this.#marks = doubled(this.#marks);
    this.#startedAtMs = doubled(this.#startedAtMs);
    this.#deadlineMs = doubled(this.#deadlineMs);
  }
}

function doubled(array: Float64Array): Float64Array<ArrayBuffer> {
  const larger = new Float64Array(2 * array.length);
  larger.set(array);
  return larger;
}
