// Reserves and settles the cost of a call over its chain of buckets.
//
// A reservation is atomic: every bucket is checked before any is charged. It ends exactly once, in `settle`, which
// refunds or charges the difference between the estimate and the actual use.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { BudgetPace } from '../bucket/budget-pace.ts';
import { type CallCost, FIRST_SUM, KNOWN_LEARNED, TYPICAL, toAmount } from '../call/cost.ts';
import type { CostVector } from '../call/unit.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Chain } from './chain.ts';
import {
  NO_ROW,
  RESERVATION_DEADLINE_MS,
  type ReservationId,
  type ReservationRow,
  ReservationTable,
} from './reservation-table.ts';

export { RESERVATION_DEADLINE_MS, type ReservationId } from './reservation-table.ts';

/** What a call needs from one bucket. A demand with `missing > 0` is a shortage. */
export type Demand = {
  /** Position in the chain. */
  readonly at: number;
  readonly slot: Slot;
  /** Units the call would have charged. */
  readonly amount: number;
  /** Units that are missing now; 0 or less when the call fits. */
  readonly missing: number;
  /**
   * Units that open calls may refund when they end. Infinity if the call only has to wait for open calls to end: under
   * a concurrency limit, or under a budget that may have enough then. A learned budget needs enough for a typical call.
   */
  readonly returnable: number;
  /** The time until the bucket holds the amount if no other call takes from it; Infinity for never. */
  readonly waitMs: number;
  /** True if a budget has enough left, and only its pace makes the call wait. */
  readonly isPaced?: boolean;
};

/** The demands of a call on its buckets. */
export type Demands =
  | { readonly kind: 'short'; readonly shortages: readonly Demand[] }
  | { readonly kind: 'too-large'; readonly shortages: readonly Demand[] };

/**
 * - allowed: all enforced buckets were charged. `shadowed` has the positions of the Shadow rules that would have denied
 *   the call. They were not charged.
 * - short: some bucket lacks units. Nothing was charged.
 * - too-large: the known cost of the call exceeds a bucket's capacity, so no wait helps.
 */
export type ReserveResult =
  | { readonly kind: 'allowed'; readonly reservation: ReservationId; readonly shadowed: readonly number[] }
  | Demands;

/** Which level to check: the current one, or the level after open calls have refunded all that they may. */
export type RoomTime = 'now' | 'later';

/** The result of `tryReserve` if nothing was reserved. */
export const NOT_RESERVED: ReservationId = -1;

/** The amount recorded for a Shadow rule that was not charged. The reservation still keeps its bucket alive. */
const NOT_CHARGED = -1;

/** Stands for a used amount that was not reported. */
const UNKNOWN = -1;

/** Reserves and settles. Knows no policies: the chain names the buckets, and the amount to charge to each. */
export class Engine {
  readonly #buckets: BucketTable;
  readonly #pace: BudgetPace;
  readonly #reservations = new ReservationTable();
  /** Caches `#returnableHere` by bucket. Valid while `#reservations.changes` equals `#summedAt`. */
  readonly #returnables = new Map<Slot, number>();
  #summedAt = 0;
  /** Reservations that are charged for the time that they run. */
  readonly #running = new Set<ReservationId>();

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
    this.#pace = new BudgetPace(buckets);
  }

  /** Reservations that are not settled yet. */
  get openReservations(): number {
    return this.#reservations.size;
  }

  /**
   * The fast path, which allocates nothing. Charges every bucket if each holds the full amount. Otherwise charges none
   * and returns NOT_RESERVED: call `reserve` then. `cost` is not copied, and must not change while the reservation is
   * open.
   */
  tryReserve(chain: Chain, cost: CallCost, nowMs: number): ReservationId {
    const short = this.#firstShort(chain, cost, nowMs, 0);
    return short === chain.slots.length ? this.#open(chain, cost, nowMs) : NOT_RESERVED;
  }

  /**
   * Charges every bucket of the chain or none. An estimate is clamped to the bucket's capacity, so only a known cost
   * can be too large. A cost of 0 passes at any level.
   */
  reserve(chain: Chain, cost: CallCost, nowMs: number): ReserveResult {
    const shadowed: number[] = [];
    const count = chain.slots.length;
    let i = this.#firstShort(chain, cost, nowMs, 0);
    // A short bucket does not stop the call if the clamped amount fits, or if its rule is in Shadow mode.
    for (; i < count; i = this.#firstShort(chain, cost, nowMs, i + 1)) {
      if (this.#missing(chain, cost, i, nowMs) <= 0 && !this.#isTooLarge(chain, cost, i)) continue;
      if (!chain.rules[i]?.shadow) return this.#shortagesOf(chain, cost, nowMs);
      shadowed.push(i);
    }
    return { kind: 'allowed', reservation: this.#openClamped(chain, cost, nowMs, shadowed), shadowed };
  }

  /** Charges every bucket of the chain, into debt if necessary, for a call that is already running. */
  resume(chain: Chain, cost: CallCost, nowMs: number): ReservationId {
    return this.#openClamped(chain, cost, nowMs, []);
  }

  /**
   * Ends a reservation with the call's actual use, by unit. Returns false, and does nothing, if it had already ended.
   *
   * - Unused units are refunded as far as the bucket would still hold them. Top-ups count from the first top-up.
   * - Use beyond the reservation is charged, into debt if necessary.
   * - If `actual` is undefined, or an amount is negative or NaN, the reserved amount counts as used.
   * - Concurrency is always released.
   */
  settle(reservation: ReservationId, actual: CostVector | undefined, nowMs: number): boolean {
    const reservations = this.#reservations;
    const row = reservations.find(reservation);
    if (row === NO_ROW) return false;
    const buckets = this.#buckets;
    const { slots, unitAt, chargeAt } = reservations.chainOf(row);
    const cost = reservations.costOf(row);
    const adjusted = reservations.adjustedOf(row);
    const isToppedUp = reservations.toppedUpOf(row) !== undefined;
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i] as number;
      const amount = (adjusted === undefined ? cost[chargeAt[i] as number] : adjusted[i]) as number;
      const reserved = amount === NOT_CHARGED ? 0 : amount;
      const reported = reportedOf(actual, unitAt[i] as number, chargeAt[i] as number);
      buckets.refill(slot, nowMs);
      const left = isToppedUp ? this.#closeToppedUp(row, i, reserved, reported) : reported;
      const isAsReserved = amount === NOT_CHARGED || left === UNKNOWN;
      buckets.close(slot, this.#markAt(row, slot), reserved, isAsReserved ? reserved : left);
    }
    reservations.close(row);
    if (this.#running.size > 0) this.#running.delete(reservation);
    return true;
  }

  /**
   * Reports the progress of an open call: renews its deadline, and charges use beyond the reservation now. Learned
   * limits are charged `held` if that is more. Both vectors are cumulative. False if the reservation had ended.
   */
  topUp(reservation: ReservationId, usedSoFar: CostVector, nowMs: number, held = usedSoFar): boolean {
    const reservations = this.#reservations;
    const row = reservations.find(reservation);
    if (row === NO_ROW) return false;
    reservations.renew(row, RESERVATION_DEADLINE_MS, nowMs);
    const { unitAt, slots, rules } = reservations.chainOf(row);
    for (let i = 0; i < unitAt.length; i++) {
      if (rules[i]?.unit === 'ArgumentSum') continue;
      const unit = unitAt[i] as number;
      const usedHere = toAmount(usedSoFar[unit] as number, UNKNOWN);
      const mostHeld = rules[i]?.reserve === 'Learned' ? this.#buckets.capacityOf(slots[i] as number) : 0;
      const heldHere = Math.min(mostHeld, toAmount(held[unit] as number, UNKNOWN));
      this.#topUpAt(row, i, Math.max(usedHere, heldHere), nowMs);
    }
    reservations.use(row, usedSoFar);
    return true;
  }

  /** Moves the deadline to `ttlMs` from now. Charges nothing. False if the reservation had ended. */
  renew(reservation: ReservationId, ttlMs: number, nowMs: number): boolean {
    const row = this.#reservations.find(reservation);
    if (row === NO_ROW) return false;
    this.#reservations.renew(row, ttlMs, nowMs);
    return true;
  }

  /**
   * For a call that a sidecar may start later than now. Until `release`, its token buckets refill to a level that is
   * lower by the reserved amount. Call it at most once, right after reserving.
   */
  withhold(reservation: ReservationId, nowMs: number): void {
    this.#withhold(reservation, 1, nowMs);
  }

  /**
   * Ends `withhold`: the call has started, or never will. No other call could use the withheld units meanwhile, so
   * token buckets later refund unused units as if they had been reserved now.
   */
  release(reservation: ReservationId, nowMs: number): void {
    this.#withhold(reservation, -1, nowMs);
    const row = this.#reservations.find(reservation);
    const { slots } = this.#reservations.chainOf(row);
    const even = slots.filter((slot) => this.#buckets.isEven(slot));
    for (const slot of even) {
      this.#buckets.refill(slot, nowMs);
      this.#buckets.close(slot, this.#reservations.markOf(row), 0, 0);
    }
    this.#reservations.release(row, this.#buckets.nextMark());
    for (const slot of even) this.#buckets.charge(slot, 0);
  }

  /**
   * Charges each running tool call for the elapsed time that was not charged yet, and returns their chains. Renews no
   * deadline, because elapsed time does not show that a call is still alive.
   */
  chargeRunning(nowMs: number): Chain[] {
    return Array.from(this.#running, (reservation) => {
      const row = this.#reservations.find(reservation);
      const chain = this.#reservations.chainOf(row);
      const ranMs = nowMs - this.#reservations.startedAtMs(row);
      for (const at of chain.timed) this.#topUpAt(row, at, ranMs, nowMs);
      return chain;
    });
  }

  /**
   * The call's demand on each enforced bucket in which it has a cost. Charges nothing. If the known cost exceeds a
   * bucket's capacity, the result is too-large, and the demand on that bucket is the known cost.
   */
  demands(chain: Chain, cost: CallCost, nowMs: number): Demands {
    const enforced: number[] = [];
    for (let i = 0; i < chain.slots.length; i++) if (!chain.rules[i]?.shadow) enforced.push(i);
    return this.demandsAt(chain, cost, enforced, nowMs);
  }

  /** Like `demands`, for these positions of the chain, such as the `shadowed` ones of a new reservation. */
  demandsAt(chain: Chain, cost: CallCost, positions: readonly number[], nowMs: number): Demands {
    const shortages: Demand[] = [];
    let kind: Demands['kind'] = 'short';
    for (const at of positions) {
      const slot = chain.slots[at] as number;
      this.#buckets.refill(slot, nowMs);
      const isTooLarge = this.#isTooLarge(chain, cost, at);
      if (isTooLarge) kind = 'too-large';
      const amount = isTooLarge
        ? (cost[chain.knownAt[at] as number] as number)
        : this.#clampedAmount(chain, cost, at);
      if (amount === 0) continue;
      const missing = isTooLarge
        ? amount - this.#buckets.levelOf(slot)
        : this.#missing(chain, cost, at, nowMs);
      const returnable = this.#returnable(chain, cost, at, nowMs);
      const awaited = this.#awaitedAmount(chain, cost, { at, amount }, nowMs);
      const waitMs = this.#buckets.waitMs(slot, awaited, nowMs);
      const demand = { at, slot, amount, missing, returnable, waitMs };
      const isPaced = chain.paced.includes(at) && !isTooLarge && this.#buckets.isBudget(slot);
      shortages.push(isPaced ? this.#pacedDemand(chain, cost, demand, nowMs) : demand);
    }
    return { kind, shortages };
  }

  /** True if the call's worst-case cost fits every strict limit on output. Charges nothing. */
  hasRoom(chain: Chain, cost: CallCost, room: RoomTime, nowMs: number): boolean {
    return chain.capped.every((at) => {
      const slot = chain.slots[at] as number;
      const amount = cost[chain.chargeAt[at] as number] as number;
      this.#buckets.refill(slot, nowMs);
      // Units that a pace holds back also become available later.
      const missing =
        amount - (room === 'now' ? this.#available(chain, at, nowMs) : this.#buckets.levelOf(slot));
      return missing <= 0 || (room === 'later' && missing <= this.returnableOf(slot));
    });
  }

  /** The chain of an open reservation; undefined if it has ended. */
  chainOf(reservation: ReservationId): Chain | undefined {
    const row = this.#reservations.find(reservation);
    return row === NO_ROW ? undefined : this.#reservations.chainOf(row);
  }

  /** Units that this process's open calls may refund to a budget in its current period; undefined if none is open. */
  heldOf(slot: Slot): number | undefined {
    return this.#buckets.isSpendingHere(slot) ? this.#returnableHere(slot) : undefined;
  }

  /** Units that open calls may refund to a bucket, including calls of other processes. */
  returnableOf(slot: Slot): number {
    return this.#returnableHere(slot) + this.#buckets.heldElsewhere(slot);
  }

  /** When the reservation was made; undefined if it has ended. */
  startedAtMs(reservation: ReservationId): number | undefined {
    const row = this.#reservations.find(reservation);
    return row === NO_ROW ? undefined : this.#reservations.startedAtMs(row);
  }

  /** Reservations whose deadline has passed; the caller settles them as reserved. */
  overdue(nowMs: number): ReservationId[] {
    return this.#reservations.overdue(nowMs);
  }

  #withhold(reservation: ReservationId, sign: 1 | -1, nowMs: number): void {
    const row = this.#reservations.find(reservation);
    if (row === NO_ROW) throw new Error('a reservation that has ended can withhold nothing');
    const { slots } = this.#reservations.chainOf(row);
    for (let i = 0; i < slots.length; i++) {
      const amount = this.#chargedAt(row, i);
      if (amount !== NOT_CHARGED) this.#buckets.withhold(slots[i] as number, sign * amount, nowMs);
    }
  }

  /** The mark under which this bucket recorded the reservation's charge. */
  #markAt(row: ReservationRow, slot: Slot): number {
    const releasedMark = this.#reservations.releasedMarkOf(row);
    return releasedMark !== undefined && this.#buckets.isEven(slot)
      ? releasedMark
      : this.#reservations.markOf(row);
  }

  /** The reservation's initial charge at this position, or NOT_CHARGED. */
  #chargedAt(row: ReservationRow, at: number): number {
    const { chargeAt } = this.#reservations.chainOf(row);
    const cost = this.#reservations.costOf(row);
    return (this.#reservations.adjustedOf(row)?.[at] ?? cost[chargeAt[at] as number]) as number;
  }

  /** Charges one bucket of a reservation the part of `used` that was not charged yet. */
  #topUpAt(row: ReservationRow, at: number, used: number, nowMs: number): void {
    const reservations = this.#reservations;
    const slot = reservations.chainOf(row).slots[at] as number;
    const amount = this.#chargedAt(row, at);
    if (amount === NOT_CHARGED || this.#buckets.isGauge(slot)) return;
    const added = reservations.toppedUpOf(row)?.amounts[at] ?? 0;
    const more = used - amount - added;
    if (more <= 0) return;
    if (this.#buckets.isBudget(slot)) {
      this.#buckets.chargeBudgetMore(slot, reservations.markOf(row), more);
      reservations.raise(row, at, more);
      return;
    }
    const { amounts, marks } = reservations.topUp(row);
    this.#buckets.refill(slot, nowMs);
    if (added > 0) this.#buckets.chargeMore(slot, more);
    else {
      this.#buckets.charge(slot, more);
      marks[at] = this.#buckets.nextMark();
    }
    amounts[at] = added + more;
  }

  /**
   * Settles the top-ups of one bucket, which are refunded first. Returns the part of the reported use that counts
   * against the initial charge. UNKNOWN stays UNKNOWN.
   */
  #closeToppedUp(row: ReservationRow, at: number, reserved: number, reported: number): number {
    const toppedUp = this.#reservations.toppedUpOf(row);
    const added = toppedUp?.amounts[at] ?? 0;
    if (added === 0) return reported;
    const slot = this.#reservations.chainOf(row).slots[at] as number;
    const beyond = reported === UNKNOWN ? added : Math.max(0, reported - reserved);
    this.#buckets.close(slot, toppedUp?.marks[at] as number, added, beyond);
    return reported === UNKNOWN ? UNKNOWN : Math.min(reported, reserved);
  }

  /**
   * The most that open calls may refund to a bucket: what they hold, less what they have certainly used. Computed on
   * demand, so that allowed calls maintain no sum. Cached, because a flood of denied calls needs the same sum.
   */
  #returnableHere(slot: Slot): number {
    const reservations = this.#reservations;
    if (this.#summedAt !== reservations.changes) this.#returnables.clear();
    this.#summedAt = reservations.changes;
    const known = this.#returnables.get(slot);
    if (known !== undefined) return known;
    let sum = 0;
    reservations.forEachAt(slot, (row, at) => {
      const charged = this.#chargedAt(row, at);
      if (charged === NOT_CHARGED || !this.#buckets.isOfPeriod(slot, reservations.markOf(row))) return;
      if (reservations.chainOf(row).sums.includes(at)) return;
      const unit = reservations.chainOf(row).unitAt[at] as number;
      const held = charged + (reservations.toppedUpOf(row)?.amounts[at] ?? 0);
      const used = reservations.usedSoFarOf(row)?.[unit] ?? reservations.costOf(row)[KNOWN_LEARNED + unit];
      sum += Math.max(0, held - toAmount(used as number, 0));
    });
    this.#returnables.set(slot, sum);
    return sum;
  }

  /** The units that the call lacks. 0 if a learned limit has enough for a typical call and no other call is open. */
  #missing(chain: Chain, cost: CallCost, at: number, nowMs: number): number {
    const slot = chain.slots[at] as number;
    const missing = this.#clampedAmount(chain, cost, at) - this.#available(chain, at, nowMs);
    const isAlone = missing > 0 && chain.rules[at]?.reserve === 'Learned' && this.#hasNoOpenCall(slot);
    return isAlone && this.#fitsTypicalCall(chain, cost, at, nowMs) ? 0 : missing;
  }

  /** The level of a bucket, less the units that its pace holds back. */
  #available({ rules, slots }: Chain, at: number, nowMs: number): number {
    const slot = slots[at] as number;
    return this.#buckets.levelOf(slot) - this.#pace.notDue(rules[at] as LimitRule, slot, nowMs);
  }

  /** Like `BucketTable.firstShort`, but also applies the pace of budgets. */
  #firstShort(chain: Chain, cost: CallCost, nowMs: number, from: number): number {
    const short = this.#buckets.firstShort(chain, cost, nowMs, from);
    return chain.paced.length === 0
      ? short
      : Math.min(short, this.#firstAheadOfPace(chain, cost, nowMs, from));
  }

  #firstAheadOfPace(chain: Chain, cost: CallCost, nowMs: number, from: number): number {
    const isAhead = (at: number): boolean =>
      (cost[chain.chargeAt[at] as number] as number) > Math.max(0, this.#available(chain, at, nowMs));
    return chain.paced.find((at) => at >= from && isAhead(at)) ?? chain.slots.length;
  }

  /** The demand on a budget with a pace, with the wait that the pace requires. */
  #pacedDemand(chain: Chain, cost: CallCost, demand: Demand, nowMs: number): Demand {
    const { at, slot } = demand;
    const rule = chain.rules[at] as LimitRule;
    const amount = this.#awaitedAmount(chain, cost, demand, nowMs);
    const returnable = this.returnableOf(slot);
    const isLeft = amount <= this.#buckets.levelOf(slot) + returnable;
    return {
      ...demand,
      waitMs: this.#pace.waitMs(rule, slot, { amount, returnable }, nowMs),
      isPaced: isLeft && this.#pace.notDue(rule, slot, nowMs) > 0,
    };
  }

  /** True if no open call holds units of this budget or token bucket. */
  #hasNoOpenCall(slot: Slot): boolean {
    const buckets = this.#buckets;
    return buckets.isBudget(slot) ? !buckets.isSpending(slot) : buckets.isEven(slot) && !buckets.isOpen(slot);
  }

  #returnable(chain: Chain, cost: CallCost, at: number, nowMs: number): number {
    const slot = chain.slots[at] as number;
    if (this.#buckets.isGauge(slot)) return Number.POSITIVE_INFINITY;
    if (isLearnedBudget(chain, at))
      return this.#fitsTypicalCall(chain, cost, at, nowMs) ? Number.POSITIVE_INFINITY : 0;
    // Request counts are not refunded once a call is made. Skip the sum: an owner may have thousands of open calls.
    const { unit } = chain.rules[at] as LimitRule;
    if ((unit === 'Requests' || unit === 'ToolCalls') && !this.#buckets.isBudget(slot)) return 0;
    const returnable = this.returnableOf(slot);
    const mayFit = this.#buckets.isBudget(slot) && this.#missing(chain, cost, at, nowMs) <= returnable;
    return mayFit ? Number.POSITIVE_INFINITY : returnable;
  }

  /** True if a typical call would fit after open calls have refunded all that they may. */
  #fitsTypicalCall(chain: Chain, cost: CallCost, at: number, nowMs: number): boolean {
    const slot = chain.slots[at] as number;
    const left = this.#available(chain, at, nowMs) + this.returnableOf(slot);
    return (cost[TYPICAL + (chain.unitAt[at] as number)] as number) <= left;
  }

  /** The units that the call waits for: its amount, or the typical amount if a learned budget lacks even that. */
  #awaitedAmount(
    chain: Chain,
    cost: CallCost,
    { at, amount }: Pick<Demand, 'at' | 'amount'>,
    nowMs: number,
  ): number {
    const typical = cost[TYPICAL + (chain.unitAt[at] as number)] as number;
    const isAwaited = isLearnedBudget(chain, at) && typical > this.#available(chain, at, nowMs);
    return isAwaited ? Math.min(typical, amount) : amount;
  }

  #clampedAmount(chain: Chain, cost: CallCost, at: number): number {
    const slot = chain.slots[at] as number;
    return Math.min(cost[chain.chargeAt[at] as number] as number, this.#buckets.capacityOf(slot));
  }

  #isTooLarge(chain: Chain, cost: CallCost, at: number): boolean {
    const slot = chain.slots[at] as number;
    return (cost[chain.knownAt[at] as number] as number) > this.#buckets.capacityOf(slot);
  }

  /** Opens a reservation and charges the full cost. Every bucket must hold it. */
  #open(chain: Chain, cost: CallCost, nowMs: number): ReservationId {
    const row = this.#reservations.open(chain, cost, this.#buckets.nextMark(), nowMs);
    this.#buckets.chargeAll(chain, cost);
    return this.#track(row, chain, cost);
  }

  #openClamped(chain: Chain, cost: CallCost, nowMs: number, shadowed: readonly number[]): ReservationId {
    const row = this.#reservations.open(chain, cost, this.#buckets.nextMark(), nowMs);
    const amounts = this.#reservations.adjust(row);
    for (let i = 0; i < chain.slots.length; i++) {
      const isCharged = !shadowed.includes(i);
      const amount = isCharged ? this.#clampedAmount(chain, cost, i) : 0;
      amounts[i] = isCharged ? amount : NOT_CHARGED;
      this.#buckets.charge(chain.slots[i] as number, amount);
    }
    return this.#track(row, chain, cost);
  }

  #track(row: ReservationRow, { timed, chargeAt }: Chain, cost: CallCost): ReservationId {
    const reservation = this.#reservations.idOf(row);
    const [at] = timed;
    // Only tool calls cost time.
    if (at !== undefined && (cost[chargeAt[at] as number] as number) > 0) this.#running.add(reservation);
    return reservation;
  }

  #shortagesOf(chain: Chain, cost: CallCost, nowMs: number): ReserveResult {
    const { kind, shortages } = this.demands(chain, cost, nowMs);
    return { kind, shortages: shortages.filter(({ missing }) => missing > 0) };
  }
}

/** A reported amount as a whole number, or UNKNOWN. For a sum, the report only shows whether the call was made. */
function reportedOf(actual: CostVector | undefined, unit: number, chargeAt: number): number {
  const reported = actual === undefined ? UNKNOWN : toAmount(actual[unit] as number, UNKNOWN);
  return chargeAt >= FIRST_SUM && reported > 0 ? UNKNOWN : reported;
}

function isLearnedBudget({ rules }: Chain, at: number): boolean {
  return rules[at]?.reserve === 'Learned' && rules[at]?.shape.calendar !== undefined;
}
