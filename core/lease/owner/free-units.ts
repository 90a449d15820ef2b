// The owner's own bucket of a shared limit: the units that are not leased. Invariants:
// - The bucket does not refill into the room of leased units, nor at the rate of allowances that may be in use.
// - What disconnected sidecars may have refilled is set aside, not spent. When a sidecar reconnects that is released,
//   and it is charged what it reports.

import type { Slot } from '../../bucket/bucket-shape.ts';
import { isPeriodMoved } from '../../bucket/budget-rows.ts';
import { giveBack, roundDown, setLeased } from '../../bucket/lease-rows.ts';
import type { DeciderTables } from '../../decide/owner-buckets.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { BucketPart } from '../protocol/old-lease-messages.ts';
import type { SharedLimit } from '../protocol/shared-limit.ts';
import { ROUNDING } from './allowance-table.ts';
import type { AllowancesInUse } from './allowances-in-use.ts';
import type { LimitShares } from './limit-shares.ts';

/** The units and rate that are outside the owner's bucket. */
export type Elsewhere = {
  /** Units that sidecars hold. */
  readonly leased: number;
  readonly inUse: readonly AllowancesInUse[];
  /** Further units that missing sidecars may hold. `surplus` of them were in the bucket when its accounts opened. */
  readonly missing: { readonly held: number; readonly surplus: number };
  /** The timed leases of sidecars of earlier versions. */
  readonly leases: BucketPart;
};

/** For a bucket that is entirely at the owner. */
export const NOTHING_ELSEWHERE: Elsewhere = {
  leased: 0,
  inUse: [],
  missing: { held: 0, surplus: 0 },
  leases: { milliPerS: 0, burst: 0 },
};

export class FreeUnits {
  readonly slot: Slot;
  /** The rule and its numbers, with the amount of this bucket. */
  rule: LimitRule;
  limit: SharedLimit;
  readonly #tables: DeciderTables;
  readonly #of: Pick<LimitShares, 'rule' | 'limitOf'>;
  /** The allowances that were last set aside, and the limit's numbers at that time. */
  #inUse: readonly AllowancesInUse[] = [];
  #limit: SharedLimit;
  #atMs = 0;
  #aside = 0;
  /** The portion of `#aside` that covers what missing sidecars may hold. */
  #surplus = 0;
  /** A bucket refills by whole units per window. This sums the remainder: for "1 a minute", the whole refill. */
  #roundedPerMs = 0;
  #rounded = 0;

  constructor(tables: DeciderTables, slot: Slot, of: Pick<LimitShares, 'rule' | 'limitOf'>) {
    this.slot = slot;
    this.#tables = tables;
    this.#of = of;
    this.rule = tables.keys.ruleAt(of.rule, slot);
    this.limit = of.limitOf(this.rule);
    this.#limit = this.limit;
  }

  /** Follows an edit of the rule. */
  follow(): void {
    this.rule = this.#tables.keys.ruleAt(this.#of.rule, this.slot);
    this.limit = this.#of.limitOf(this.rule);
  }

  /** Units available to calls, as of the last `refill`. */
  get level(): number {
    return this.#tables.buckets.levelOf(this.slot);
  }

  /** Units that the bucket lacks of being full. */
  get room(): number {
    return this.#tables.buckets.missingOf(this.slot);
  }

  get aside(): number {
    return this.#aside;
  }

  /** Of a budget over all clusters: the units that the hub and other clusters have left. Otherwise 0. */
  get outside(): number {
    return this.#tables.standings.outsideOf(this.slot);
  }

  /** The bound of all shares together. Shares outlast their period, and the hub sets only this much aside for them. */
  get mostLeased(): number {
    const { buckets } = this.#tables;
    return buckets.drawn.has(this.slot)
      ? (buckets.chunks.get(this.slot)?.most ?? 0)
      : Number.POSITIVE_INFINITY;
  }

  /** The end of a budget's period by the wall clock; 0 for other limits. */
  get periodEndMs(): number {
    return this.#tables.buckets.periodEndMs(this.slot);
  }

  /** True if the last change of `periodEndMs` was no reset. */
  get isPeriodMoved(): boolean {
    return isPeriodMoved(this.#tables.buckets, this.slot);
  }

  /** Are units spent or leased that must be saved before a sidecar is notified? */
  get isUnsaved(): boolean {
    return this.#tables.isUnsaved(this.slot);
  }

  /** Are calls queued for this bucket? */
  get isAwaited(): boolean {
    return this.#tables.isAwaited(this.slot);
  }

  refill(nowMs: number): void {
    this.#tables.buckets.refill(this.slot, nowMs);
  }

  /** Charges the units, even if that puts the bucket into debt. */
  take(units: number): void {
    if (units <= 0) return;
    this.#tables.buckets.chargeMore(this.slot, units);
    this.#tables.touch(this.slot);
  }

  /** See `roundDown` in lease-rows.ts. */
  roundDown(): void {
    roundDown(this.#tables.buckets, this.slot);
  }

  /** Sets what is outside the bucket from now on. Adds `returned` units back, as far as they fit. */
  update(elsewhere: Elsewhere, returned: number, nowMs: number): void {
    const { buckets, standings, touch } = this.#tables;
    // Shares of a budget are already charged to it, and sidecars do not refill them.
    if (!this.#limit.isBudget) this.#setAside(elsewhere, returned, nowMs);
    else if (returned > 0) giveBack(buckets, this.slot, returned);
    if (returned > 0) touch(this.slot);
    standings.setElsewhere(this.slot, elsewhere.leased + this.#aside);
  }

  #setAside({ leased, inUse, missing, leases }: Elsewhere, returned: number, nowMs: number): void {
    const { buckets } = this.#tables;
    const { rule, limit } = this;
    const allowance = inUse.reduce((sum, each) => sum + each.allowance, 0);
    const exact = Math.max(
      0,
      (1 - allowance) * rule.shape.limit - (leases.milliPerS * rule.shape.windowMs) / 1e6,
    );
    const own = { limit: Math.floor(exact), wholeLimit: rule.shape.limit };
    const held = leased + leases.burst;
    this.refill(nowMs);
    const mayHave = refilledBy(inUse, limit, nowMs);
    const refilled = Math.floor(mayHave);
    const back = this.#takeAside(nowMs) - (mayHave - refilled);
    const whole = Math.max(0, Math.floor(back + ROUNDING));
    setLeased(buckets, this.slot, { ...own, held, aside: 0 });
    giveBack(buckets, this.slot, returned + whole + Math.max(0, this.#surplus - missing.surplus));
    buckets.chargeMore(this.slot, Math.max(0, missing.surplus - this.#surplus));
    // This remainder, that of the units set aside, and the bucket's own must fit into the bucket together.
    const isFull = this.room <= (own.limit > 0 ? 1 : 0);
    this.#rounded = isFull || allowance === 0 ? Math.min(refilled - mayHave, back - whole) : back - whole;
    this.#inUse = inUse;
    this.#limit = limit;
    this.#roundedPerMs = (exact - own.limit) / rule.shape.windowMs;
    this.#surplus = missing.surplus;
    const surplus = Math.max(0, Math.min(this.#surplus, this.room));
    this.#aside = refilled + surplus;
    if (this.#aside + missing.held === 0) return;
    buckets.chargeMore(this.slot, refilled);
    // The next owner refills the saved level at the whole rate, and sets aside one full allowance at most. See
    // test/models/aside.pml.
    const mostSaved =
      allowance < 1 ? Math.floor(Math.max(0, this.level + surplus) / (1 - allowance)) : limit.burst;
    const aside = Math.min(this.#aside, mostSaved - this.level);
    setLeased(buckets, this.slot, { ...own, held: held + refilled + missing.held, aside });
  }

  /** Units that have refilled by now outside the bucket. */
  #takeAside(nowMs: number): number {
    const rounded = this.#rounded + this.#roundedPerMs * (nowMs - this.#atMs);
    this.#atMs = nowMs;
    // Less is set aside for a lowered limit. The difference may have been spent, so it must not come back.
    const limit = this.limit.perMs < this.#limit.perMs ? this.limit : this.#limit;
    return refilledBy(this.#inUse, limit, nowMs) + rounded;
  }
}

function refilledBy(inUse: readonly AllowancesInUse[], limit: SharedLimit, nowMs: number): number {
  return inUse.reduce((sum, each) => sum + each.refilled(limit, nowMs), 0);
}
