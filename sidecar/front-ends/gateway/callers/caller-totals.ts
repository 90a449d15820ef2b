// Usage totals that are also kept per verified user, so that each caller sees only their own usage.

import type { Call } from '../../../../core/call/call.ts';
import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import { type UsageRow, UsageTotals } from '../../../observe/records/usage-totals.ts';

/** Maximum number of rows of all users. The least recently active user's totals are evicted. */
export const MAX_CALLER_ROWS = 100_000;

/** `weight` allows for the row that the latest event may add. */
type OfUser = { readonly totals: UsageTotals; readonly weight: number };

export class CallerTotals extends UsageTotals {
  readonly #byUser = new BoundedMap<OfUser>(MAX_CALLER_ROWS, ({ weight }) => weight);

  override decided(...event: Parameters<UsageTotals['decided']>): void {
    super.decided(...event);
    this.#totalsOf(event[0])?.decided(...event);
  }

  override denied(...event: Parameters<UsageTotals['denied']>): void {
    super.denied(...event);
    this.#totalsOf(event[0])?.denied(...event);
  }

  override settled(...event: Parameters<UsageTotals['settled']>): void {
    super.settled(...event);
    this.#totalsOf(event[0])?.settled(...event);
  }

  override failed(...event: Parameters<UsageTotals['failed']>): void {
    super.failed(...event);
    this.#totalsOf(event[0])?.failed(...event);
  }

  override guessed(...event: Parameters<UsageTotals['guessed']>): void {
    super.guessed(...event);
    this.#totalsOf(event[0])?.guessed(...event);
  }

  override lostToCache(...event: Parameters<UsageTotals['lostToCache']>): void {
    super.lostToCache(...event);
    this.#totalsOf(event[0])?.lostToCache(...event);
  }

  override lackedPlanReading(call: Call): void {
    super.lackedPlanReading(call);
    this.#totalsOf(call)?.lackedPlanReading(call);
  }

  rowsOf(user: string): UsageRow[] {
    return this.#byUser.get(user)?.totals.rows() ?? [];
  }

  #totalsOf({ user, userVerified }: Call): UsageTotals | undefined {
    if (!userVerified) return undefined;
    const totals = this.#byUser.get(user)?.totals ?? new UsageTotals();
    this.#byUser.setNewest(user, { totals, weight: totals.size + 1 });
    return totals;
  }
}
