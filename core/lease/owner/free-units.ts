// The owner's own bucket of a shared limit: what no sidecar holds, and none may have refilled by itself.
//
// What silent sidecars may have refilled is set aside, not spent. It comes back with them, and then they are charged what they say.

import type { Slot } from '../../bucket/bucket-shape.ts';
import type { DeciderTables } from '../../decide/owner-buckets.ts';
import type { BucketPart } from '../protocol/old-lease-messages.ts';
import type { SharedLimit } from '../protocol/shared-limit.ts';
import type { FallbackParts } from './fallback-parts.ts';
import type { LimitShares } from './limit-shares.ts';
import { ROUNDING } from './rate-parts.ts';

/** What is out of the bucket. */
export type Elsewhere = {
  /** Units that sidecars hold. */
  readonly leased: number;
  readonly silent: readonly FallbackParts[];
  /** Beside that, units that sidecars which were not heard may hold; and those of them that the bucket had too many when its book began. */
  readonly unheard: { readonly held: number; readonly surplus: number };
  /** What sidecars of earlier versions have. */
  readonly leases: BucketPart;
};

/** Nothing is. */
export const NOTHING_ELSEWHERE: Elsewhere = {
  leased: 0,
  silent: [],
  unheard: { held: 0, surplus: 0 },
  leases: { milliPerS: 0, burst: 0 },
};

/** Time is whole monotonic milliseconds. */
export class FreeUnits {
  readonly slot: Slot;
  readonly #tables: DeciderTables;
  readonly #of: Pick<LimitShares, 'rule' | 'limit'>;
  /** As they were set aside last, and by which numbers. */
  #silent: readonly FallbackParts[] = [];
  #limit: SharedLimit;
  #atMs = 0;
  #aside = 0;
  /** Of that, what is set aside because sidecars that were not heard may hold as much. */
  #surplus = 0;
  /** A bucket counts whole units, and refills by whole units a window. What is rounded off is added up here: of "1 a minute" that is all. */
  #roundedPerMs = 0;
  #rounded = 0;

  constructor(tables: DeciderTables, slot: Slot, of: Pick<LimitShares, 'rule' | 'limit'>) {
    this.slot = slot;
    this.#tables = tables;
    this.#of = of;
    this.#limit = of.limit;
  }

  /** Units that calls may have, as of the last `refill`. */
  get level(): number {
    return this.#tables.buckets.levelOf(this.slot);
  }

  /** Units by which it can still refill. */
  get room(): number {
    return this.#tables.buckets.missingOf(this.slot);
  }

  /** Units that are set aside. */
  get aside(): number {
    return this.#aside;
  }

  /** Of a budget, by the wall clock; else 0. */
  get periodEndMs(): number {
    return this.#tables.buckets.periodEndMs(this.slot);
  }

  /** Is something of it spent or leased that is to be saved first? */
  get isUnsaved(): boolean {
    return this.#tables.isUnsaved(this.slot);
  }

  /** Do calls wait for it? */
  get isAwaited(): boolean {
    return this.#tables.isAwaited(this.slot);
  }

  refill(nowMs: number): void {
    this.#tables.buckets.refill(this.slot, nowMs);
  }

  /** More than there are, if need be. */
  take(units: number): void {
    if (units <= 0) return;
    this.#tables.buckets.chargeMore(this.slot, units);
    this.#tables.touch(this.slot);
  }

  /** See `BucketTable.roundDown`. */
  roundDown(): void {
    this.#tables.buckets.roundDown(this.slot);
  }

  /** From now on this is out of the bucket. `returned` units come back to it, as far as there is room. */
  update(elsewhere: Elsewhere, returned: number, nowMs: number): void {
    const { buckets, standings, touch } = this.#tables;
    // What is held of a budget is charged to it, and nobody refills it.
    if (!this.#limit.isBudget) this.#setAside(elsewhere, returned, nowMs);
    else if (returned > 0) buckets.giveBack(this.slot, returned);
    if (returned > 0) touch(this.slot);
    standings.setElsewhere(this.slot, elsewhere.leased + this.#aside);
  }

  #setAside({ leased, silent, unheard, leases }: Elsewhere, returned: number, nowMs: number): void {
    const { buckets } = this.#tables;
    const { rule, limit } = this.#of;
    const part = silent.reduce((sum, parts) => sum + parts.part, 0);
    const exact = Math.max(0, (1 - part) * rule.shape.limit - (leases.milliPerS * rule.shape.windowMs) / 1e6);
    const own = { limit: Math.floor(exact), wholeLimit: rule.shape.limit };
    const held = leased + leases.burst;
    this.refill(nowMs);
    const mayHave = refilledBy(silent, limit, nowMs);
    const refilled = Math.floor(mayHave);
    const back = this.#takeAside(nowMs) - (mayHave - refilled);
    const whole = Math.max(0, Math.floor(back + ROUNDING));
    buckets.lend(this.slot, { ...own, held, aside: 0 });
    buckets.giveBack(this.slot, returned + whole + Math.max(0, this.#surplus - unheard.surplus));
    buckets.chargeMore(this.slot, Math.max(0, unheard.surplus - this.#surplus));
    // This fraction, that of what is set aside and the bucket's own must fit into the bucket together.
    const isFull = this.room <= (own.limit > 0 ? 1 : 0);
    this.#rounded = isFull || part === 0 ? Math.min(refilled - mayHave, back - whole) : back - whole;
    this.#silent = silent;
    this.#limit = limit;
    this.#roundedPerMs = (exact - own.limit) / rule.shape.windowMs;
    this.#surplus = unheard.surplus;
    const surplus = Math.max(0, Math.min(this.#surplus, this.room));
    this.#aside = refilled + surplus;
    if (this.#aside + unheard.held === 0) return;
    buckets.chargeMore(this.slot, refilled);
    // The next owner refills what is saved at the whole rate, and sets aside one full part at most: verify/aside.pml.
    const mostSaved = part < 1 ? Math.floor(Math.max(0, this.level + surplus) / (1 - part)) : limit.burst;
    const aside = Math.min(this.#aside, mostSaved - this.level);
    buckets.lend(this.slot, { ...own, held: held + refilled + unheard.held, aside });
  }

  /** What has refilled by now, and not into the bucket. */
  #takeAside(nowMs: number): number {
    const rounded = this.#rounded + this.#roundedPerMs * (nowMs - this.#atMs);
    this.#atMs = nowMs;
    return refilledBy(this.#silent, this.#limit, nowMs) + rounded;
  }
}

function refilledBy(silent: readonly FallbackParts[], limit: SharedLimit, nowMs: number): number {
  return silent.reduce((sum, parts) => sum + parts.refilled(limit, nowMs), 0);
}
