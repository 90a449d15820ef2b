// Reserves and settles the cost of a call over its chain of buckets.
//
// A reservation is atomic: every bucket is checked before any is charged. It ends exactly once, in `settle`, which
// refunds or charges the difference between the estimate and the actual usage.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { chargeBudgetMore, isOfPeriod } from '../bucket/budget-rows.ts';
import { withhold } from '../bucket/lease-rows.ts';
import { type CallCost, FIRST_SUM, maxCostOf, toAmount } from '../call/cost.ts';
import { type CostVector, UNIT_INDEX } from '../call/unit.ts';
import type { Chain } from './chain.ts';
import { DemandCalculator, type Demands, type RoomTime } from './demand-calculator.ts';
import {
  NO_ROW,
  NOT_CHARGED,
  RESERVATION_DEADLINE_MS,
  type ReservationId,
  type ReservationRow,
  ReservationTable,
} from './reservation-table.ts';

export { RESERVATION_DEADLINE_MS, type ReservationId } from './reservation-table.ts';

/**
 * The result of `reserve`.
 *
 * - allowed: all enforced buckets were charged. `shadowed` has the positions of the Shadow rules that would have denied
 *   the call. They were not charged.
 * - short: some bucket lacks units. Nothing was charged.
 * - too-large: the known cost of the call exceeds a bucket's capacity, so no wait helps.
 */
export type ReserveResult =
  | { readonly kind: 'allowed'; readonly reservation: ReservationId; readonly shadowed: readonly number[] }
  | Demands;

/** The result of `tryReserve` if nothing was reserved. */
export const NOT_RESERVED: ReservationId = -1;

/** Sentinel for a usage amount that was not reported. */
const UNKNOWN = -1;

/**
 * Reserves and settles costs. It is independent of policies: the chain specifies the buckets and the amounts to charge.
 */
export class Engine {
  readonly #buckets: BucketTable;
  readonly #reservations = new ReservationTable();
  readonly #calculator: DemandCalculator;
  /** Reservations that are charged for their running time. */
  readonly #running = new Set<ReservationId>();

  /** `outsideOf` returns the units of a multi-cluster budget that remain outside this cluster. */
  constructor(buckets: BucketTable, outsideOf: (row: BucketIndex) => number = () => 0) {
    this.#buckets = buckets;
    this.#calculator = new DemandCalculator(buckets, this.#reservations, outsideOf);
  }

  // Reserving

  /**
   * The fast path. Charges every bucket if each has the full amount. Otherwise it charges none and returns
   * NOT_RESERVED, and the caller should fall back to `reserve`. It allocates only under budgets. `cost`
   * is not copied, and must not be mutated while the reservation is open.
   */
  tryReserve(chain: Chain, cost: CallCost, nowMs: number): ReservationId {
    const short = this.#firstShort(chain, cost, nowMs, 0);
    return short === chain.rows.length ? this.#open(chain, cost, nowMs) : NOT_RESERVED;
  }

  /**
   * Charges either every bucket in the chain or none of them. An estimated cost is clamped to the bucket's capacity, so
   * a call is too large only if its known cost exceeds that capacity. A cost of 0 always fits.
   */
  reserve(chain: Chain, cost: CallCost, nowMs: number): ReserveResult {
    const shadowed: number[] = [];
    const count = chain.rows.length;
    let i = this.#firstShort(chain, cost, nowMs, 0);
    // An insufficient bucket does not block the call if the clamped amount fits, or if its rule is in Shadow mode.
    for (; i < count; i = this.#firstShort(chain, cost, nowMs, i + 1)) {
      if (this.#calculator.fits(chain, cost, i, nowMs)) continue;
      if (!chain.rules[i]?.shadow) return this.#shortagesOf(chain, cost, nowMs);
      shadowed.push(i);
    }
    return { kind: 'allowed', reservation: this.#openClamped(chain, cost, nowMs, shadowed), shadowed };
  }

  /**
   * Charges every bucket in the chain, even if that puts a bucket into debt. Used for a call that is already running.
   */
  resume(chain: Chain, cost: CallCost, nowMs: number): ReservationId {
    return this.#openClamped(chain, cost, nowMs, []);
  }

  /** Like `BucketTable.firstShort`, but also applies the pace and the margins of budgets. */
  #firstShort(chain: Chain, cost: CallCost, nowMs: number, from: number): number {
    let short = this.#buckets.firstShort(chain, cost, nowMs, from);
    if (chain.paced.length > 0)
      short = Math.min(short, this.#calculator.firstAheadOfPace(chain, cost, nowMs, from));
    for (const at of chain.guarded)
      if (at >= from && at < short && this.#calculator.missingForMargins(chain, cost, at) > 0) return at;
    return short;
  }

  /** Opens a reservation and charges the full cost. Every bucket must have enough units. */
  #open(chain: Chain, cost: CallCost, nowMs: number): ReservationId {
    const row = this.#reservations.open(chain, cost, this.#buckets.nextMark(), nowMs);
    this.#buckets.chargeAll(chain, cost);
    return this.#track(row, chain, cost);
  }

  /** Opens a reservation and charges the clamped cost, except at the `shadowed` positions. */
  #openClamped(chain: Chain, cost: CallCost, nowMs: number, shadowed: readonly number[]): ReservationId {
    const row = this.#reservations.open(chain, cost, this.#buckets.nextMark(), nowMs);
    const amounts = this.#reservations.adjust(row);
    for (let i = 0; i < chain.rows.length; i++) {
      const isCharged = !shadowed.includes(i);
      const amount = isCharged ? this.#calculator.clampedAmount(chain, cost, i) : 0;
      amounts[i] = isCharged ? amount : NOT_CHARGED;
      this.#buckets.charge(chain.rows[i] as number, amount);
    }
    return this.#track(row, chain, cost);
  }

  /** Returns the id of a new reservation. Adds its margins, and registers it for `chargeRunning` if its time is charged. */
  #track(row: ReservationRow, chain: Chain, cost: CallCost): ReservationId {
    const { timed, chargeAt, guarded } = chain;
    if (guarded.length > 0) this.#openMargins(row, chain, cost);
    const reservation = this.#reservations.idOf(row);
    const [at] = timed;
    // Only tool calls and calls to self-hosted models consume compute time.
    if (at !== undefined && (cost[chargeAt[at] as number] as number) > 0) this.#running.add(reservation);
    return reservation;
  }

  #openMargins(row: ReservationRow, { rules, rows }: Chain, cost: CallCost): void {
    const margins = rules.map((rule, at) => {
      const charged = this.#reservations.chargedAt(row, at);
      // A call that continues under a new owner has a margin, although it is not charged again.
      if (rule.assumeMaxCost === undefined || maxCostOf(cost, rule.unitIndex) + charged <= 0)
        return undefined;
      return this.#buckets.margins.open(rows[at] as BucketIndex, rule, cost, charged);
    });
    this.#reservations.setMargins(row, margins);
  }

  #shortagesOf(chain: Chain, cost: CallCost, nowMs: number): ReserveResult {
    const { kind, shortages } = this.demands(chain, cost, nowMs);
    return { kind, shortages: shortages.filter(({ missing }) => missing > 0) };
  }

  // Settling

  /**
   * Ends a reservation with the call's actual usage, by unit. Returns false, and does nothing, if it has already ended.
   *
   * - Unused units are refunded to the extent that the bucket would still have them. Charges added by `reportProgress` are
   *   treated as made at the first `reportProgress`.
   * - Usage beyond the reservation is charged, into debt if necessary.
   * - If `actual` is undefined, or an amount is negative or NaN, the reserved amount counts as used.
   * - Concurrency is always released.
   */
  settle(reservation: ReservationId, actual: CostVector | undefined, nowMs: number): boolean {
    const reservations = this.#reservations;
    const row = reservations.find(reservation);
    if (row === NO_ROW) return false;
    const buckets = this.#buckets;
    const { rows: bucketRows, unitAt, chargeAt } = reservations.chainOf(row);
    const cost = reservations.costOf(row);
    const adjusted = reservations.adjustedOf(row);
    const isToppedUp = reservations.progressChargesOf(row) !== undefined;
    const margins = reservations.marginsOf(row);
    for (let i = 0; i < bucketRows.length; i++) {
      const bucketRow = bucketRows[i] as number;
      const amount = (adjusted === undefined ? cost[chargeAt[i] as number] : adjusted[i]) as number;
      const reserved = amount === NOT_CHARGED ? 0 : amount;
      const reported = reportedOf(actual, unitAt[i] as number, chargeAt[i] as number);
      buckets.refill(bucketRow, nowMs);
      const left = isToppedUp ? this.#closeToppedUp(row, i, reserved, reported) : reported;
      const isAsReserved = amount === NOT_CHARGED || left === UNKNOWN;
      buckets.close(bucketRow, this.#markAt(row, bucketRow), reserved, isAsReserved ? reserved : left);
      margins?.[i]?.close(reported);
    }
    reservations.close(row);
    if (this.#running.size > 0) this.#running.delete(reservation);
    return true;
  }

  /**
   * Settles the additional charges that `reportProgress` made to one bucket. They are refunded before the initial charge.
   * Returns the portion of the reported usage that counts against the initial charge, or UNKNOWN if the usage is
   * unknown.
   */
  #closeToppedUp(row: ReservationRow, at: number, reserved: number, reported: number): number {
    const toppedUp = this.#reservations.progressChargesOf(row);
    const added = toppedUp?.amounts[at] ?? 0;
    if (added === 0) return reported;
    const bucketRow = this.#reservations.chainOf(row).rows[at] as number;
    const beyond = reported === UNKNOWN ? added : Math.max(0, reported - reserved);
    this.#buckets.close(bucketRow, toppedUp?.marks[at] as number, added, beyond);
    return reported === UNKNOWN ? UNKNOWN : Math.min(reported, reserved);
  }

  /** The mark (sequence number) under which this bucket recorded the reservation's charge. */
  #markAt(row: ReservationRow, bucketRow: BucketIndex): number {
    const releasedMark = this.#reservations.releasedMarkOf(row);
    return releasedMark !== undefined && this.#buckets.isEven(bucketRow)
      ? releasedMark
      : this.#reservations.markOf(row);
  }

  // While a call is open

  /**
   * Reports the progress of an open call: renews its deadline, and immediately charges any usage beyond the
   * reservation. Learned limits are charged the greater of `usedSoFar` and `reserved`. Both vectors are cumulative. Returns
   * false if the reservation has ended. A call that reports its compute time is no longer charged by `chargeRunning`.
   */
  reportProgress(
    reservation: ReservationId,
    usedSoFar: CostVector,
    nowMs: number,
    toReserve = usedSoFar,
  ): boolean {
    const reservations = this.#reservations;
    const row = reservations.find(reservation);
    if (row === NO_ROW) return false;
    reservations.renew(row, RESERVATION_DEADLINE_MS, nowMs);
    const { unitAt, rows: bucketRows, rules } = reservations.chainOf(row);
    for (let i = 0; i < unitAt.length; i++) {
      if (rules[i]?.unit === 'ArgumentSum') continue;
      const unit = unitAt[i] as number;
      const usedHere = toAmount(usedSoFar[unit] as number, UNKNOWN);
      const maxReserved =
        rules[i]?.reserve === 'Learned' ? this.#buckets.capacityOf(bucketRows[i] as number) : 0;
      const reservedHere = Math.min(maxReserved, toAmount(toReserve[unit] as number, UNKNOWN));
      this.#chargeProgressAt(row, i, Math.max(usedHere, reservedHere), nowMs);
      reservations.marginsOf(row)?.[i]?.update(reservations.chargedAt(row, i), usedHere);
    }
    reservations.setUsedSoFar(row, usedSoFar);
    if ((usedSoFar[UNIT_INDEX.ComputeSeconds] as number) > 0) this.#running.delete(reservation);
    return true;
  }

  /** Moves the deadline to `ttlMs` from now. Charges nothing. False if the reservation had ended. */
  renew(reservation: ReservationId, ttlMs: number, nowMs: number): boolean {
    const row = this.#reservations.find(reservation);
    if (row === NO_ROW) return false;
    this.#reservations.renew(row, ttlMs, nowMs);
    return true;
  }

  /** See `Decider.setStalled`. Returns whether anything has changed. */
  setStalled(reservation: ReservationId, untilMs: number | undefined): boolean {
    const row = this.#reservations.find(reservation);
    return row !== NO_ROW && this.#reservations.setStalled(row, untilMs);
  }

  /**
   * Charges each running tool call for any elapsed time that has not been charged yet. Returns the chains of those
   * calls. It does not renew deadlines, because elapsed time does not prove that a call is still alive.
   */
  chargeRunning(nowMs: number): Chain[] {
    return Array.from(this.#running, (reservation) => {
      const row = this.#reservations.find(reservation);
      const chain = this.#reservations.chainOf(row);
      const ranMs = nowMs - this.#reservations.startedAtMs(row);
      for (const at of chain.timed) this.#chargeProgressAt(row, at, ranMs, nowMs);
      return chain;
    });
  }

  /**
   * Raises a reservation's charge on one bucket to `used`, by charging only the amount that has not been charged yet.
   */
  #chargeProgressAt(row: ReservationRow, at: number, used: number, nowMs: number): void {
    const reservations = this.#reservations;
    const bucketRow = reservations.chainOf(row).rows[at] as number;
    const amount = this.#reservations.chargedAt(row, at);
    if (amount === NOT_CHARGED || this.#buckets.isGauge(bucketRow)) return;
    const added = reservations.progressChargesOf(row)?.amounts[at] ?? 0;
    const more = used - amount - added;
    if (more <= 0) return;
    if (this.#buckets.isBudget(bucketRow)) {
      chargeBudgetMore(this.#buckets, bucketRow, reservations.markOf(row), more);
      reservations.raise(row, at, more);
      return;
    }
    const { amounts, marks } = reservations.openProgressCharges(row);
    this.#buckets.refill(bucketRow, nowMs);
    if (added > 0) this.#buckets.chargeMore(bucketRow, more);
    else {
      this.#buckets.charge(bucketRow, more);
      marks[at] = this.#buckets.nextMark();
    }
    amounts[at] = added + more;
  }

  /**
   * Withholds the units reserved for a call that a sidecar may start later. Until `release` is called, the call's token
   * buckets refill only up to their capacity minus the reserved amount. Call this at most once, right after reserving.
   */
  withhold(reservation: ReservationId, nowMs: number): void {
    this.#withhold(reservation, 1, nowMs);
  }

  /**
   * Reverses `withhold` once the call has started or been abandoned. For later refunds, token buckets treat the units
   * as if they had been reserved now, because no other call could use them while they were withheld.
   */
  release(reservation: ReservationId, nowMs: number): void {
    this.#withhold(reservation, -1, nowMs);
    const row = this.#reservations.find(reservation);
    const { rows: bucketRows } = this.#reservations.chainOf(row);
    const even = bucketRows.filter((bucketRow) => this.#buckets.isEven(bucketRow));
    for (const bucketRow of even) {
      this.#buckets.refill(bucketRow, nowMs);
      this.#buckets.close(bucketRow, this.#reservations.markOf(row), 0, 0);
    }
    this.#reservations.release(row, this.#buckets.nextMark());
    for (const bucketRow of even) this.#buckets.charge(bucketRow, 0);
  }

  #withhold(reservation: ReservationId, sign: 1 | -1, nowMs: number): void {
    const row = this.#reservations.find(reservation);
    if (row === NO_ROW) throw new Error('cannot withhold units of a reservation that has ended');
    const { rows: bucketRows } = this.#reservations.chainOf(row);
    for (let i = 0; i < bucketRows.length; i++) {
      const amount = this.#reservations.chargedAt(row, i);
      if (amount !== NOT_CHARGED) withhold(this.#buckets, bucketRows[i] as number, sign * amount, nowMs);
    }
  }

  // Queries, which charge nothing

  /**
   * Returns the call's demand on each enforced bucket that it would be charged to. Charges nothing. If the known cost
   * exceeds a bucket's capacity, the result is too-large, and the demand on that bucket is the known cost.
   */
  demands(chain: Chain, cost: CallCost, nowMs: number): Demands {
    const enforced: number[] = [];
    for (let i = 0; i < chain.rows.length; i++) if (!chain.rules[i]?.shadow) enforced.push(i);
    return this.demandsAt(chain, cost, enforced, nowMs);
  }

  /** Like `demands`, for these positions of the chain, such as the `shadowed` ones of a new reservation. */
  demandsAt(chain: Chain, cost: CallCost, positions: readonly number[], nowMs: number): Demands {
    return this.#calculator.demandsAt(chain, cost, positions, nowMs);
  }

  /** True if the call's worst-case cost fits every strict limit that counts output. */
  hasRoom(chain: Chain, cost: CallCost, room: RoomTime, nowMs: number): boolean {
    return this.#calculator.hasRoom(chain, cost, room, nowMs);
  }

  /** See `DemandCalculator.marginOf`. */
  marginOf(bucketRow: BucketIndex): number {
    return this.#calculator.marginOf(bucketRow);
  }

  /** See `DemandCalculator.refundableOf`. */
  refundableOf(bucketRow: BucketIndex): number | undefined {
    return this.#calculator.refundableOf(bucketRow);
  }

  /** See `DemandCalculator.returnableOf`. */
  returnableOf(bucketRow: BucketIndex): number {
    return this.#calculator.returnableOf(bucketRow);
  }

  /**
   * Returns how much an open reservation has charged to the budget at position `at`, counting only the current period.
   * Returns 0 if the limit is not a budget.
   */
  budgetChargeAt(reservation: ReservationId, at: number): number {
    const reservations = this.#reservations;
    const row = reservations.find(reservation);
    if (row === NO_ROW) return 0;
    const bucketRow = reservations.chainOf(row).rows[at] as number;
    const isCharged =
      this.#buckets.isBudget(bucketRow) && isOfPeriod(this.#buckets, bucketRow, reservations.markOf(row));
    return isCharged ? Math.max(0, reservations.chargedAt(row, at)) : 0;
  }

  /** The total charged to a bucket by open reservations made since `sinceMs`, including charges added by `reportProgress`. */
  reservedOf(bucketRow: BucketIndex, sinceMs: number): number {
    const reservations = this.#reservations;
    let units = 0;
    if (!this.#buckets.isOpen(bucketRow)) return units;
    reservations.forEachAt(bucketRow, (row, at) => {
      if (reservations.startedAtMs(row) < sinceMs) return;
      units +=
        Math.max(0, reservations.chargedAt(row, at)) +
        (reservations.progressChargesOf(row)?.amounts[at] ?? 0);
    });
    return units;
  }

  /** The chain of an open reservation; undefined if it has ended. */
  chainOf(reservation: ReservationId): Chain | undefined {
    const row = this.#reservations.find(reservation);
    return row === NO_ROW ? undefined : this.#reservations.chainOf(row);
  }

  /**
   * Whether the bucket belongs to an open call that an owner has granted. Such a call reserves nothing in the local
   * bucket, but reads it later for response headers and warnings, so the bucket must not be evicted.
   */
  isPinned(bucketRow: BucketIndex): boolean {
    return this.#reservations.isPinned(bucketRow);
  }

  /** When the reservation was made; undefined if it has ended. */
  startedAtMs(reservation: ReservationId): number | undefined {
    const row = this.#reservations.find(reservation);
    return row === NO_ROW ? undefined : this.#reservations.startedAtMs(row);
  }

  /** Reservations whose deadline has passed. The caller settles them at their reserved amounts. */
  overdue(nowMs: number): ReservationId[] {
    return this.#reservations.overdue(nowMs);
  }

  /** Reservations that are not settled yet. */
  get openReservations(): number {
    return this.#reservations.size;
  }
}

/**
 * Returns a reported amount as an integer, or UNKNOWN. For ArgumentSum, the report only indicates whether the call was
 * made.
 */
function reportedOf(actual: CostVector | undefined, unit: number, chargeAt: number): number {
  const reported = actual === undefined ? UNKNOWN : toAmount(actual[unit] as number, UNKNOWN);
  return chargeAt >= FIRST_SUM && reported > 0 ? UNKNOWN : reported;
}
