// Divides one half of a rate into fallback allowances, and tracks which sidecars may be using theirs.
//
//   each sidecar's real allowance ≤ its allowance here, and all real allowances together ≤ 1/2
//   inUse = the sum of the allowances of disconnected sidecars
//
// The owner cannot know which of its unacknowledged replies a sidecar has applied, so it assumes the worst of them. The
// sidecar has the largest allowance in any of them, and it is disconnected as soon as the first is about to expire.
//
// Example: A has the whole half, and B joins. Replies are valid for 10 s.
//
//   0 s   the reply reduces A to 1/4     A 1/2   B 0     inUse 0
//   1 s   A acknowledges it              A 1/4   B 0     inUse 0
//   2 s   B gets the reply               A 1/4   B 1/4   inUse 0
//   8 s   A has been silent since        A 1/4   B 1/4   inUse 1/4     A starts to refill at 10 s

import { DISCONNECTED_AFTER, DISCONNECTION_STEP_MS, HALF_OF_RATE, ROUNDING } from '../protocol/safety.ts';
import type { AllowanceReply, AllowanceReport } from '../protocol/share-messages.ts';
import { type AllowanceInUse, AllowancesInUse, NO_ALLOWANCES_IN_USE } from './allowances-in-use.ts';

/** A reply that the sidecar may have received. The sidecar does not use the allowance before `untilMs`. */
type SentReply = { readonly number: number; readonly allowance: number; readonly untilMs: number };

type Entry = {
  session: number;
  /** The number of the last reply. */
  lastReplyNumber: number;
  /** The largest allowance that the sidecar may have. */
  allowance: number;
  /** The replies that the sidecar may have applied. Any of them could be its current one. */
  sent: SentReply[];
  /** The key under which the sidecar is in `#checks`; Infinity if it is not. */
  checkAtMs: number;
};

/** Tracks fallback allowances by sidecar. Sidecar ids are arbitrary strings chosen by the owner. */
export class AllowanceTable {
  readonly #maxUnacknowledged: number;
  readonly #entries = new Map<string, Entry>();
  readonly #disconnectedSinceMs = new Map<string, number>();
  /**
   * The summed allowances of disconnected sidecars, grouped by the time interval in which the sidecars disconnected.
   */
  readonly #inUseSums = new Map<number, AllowanceInUse>();
  /** Caches `inUse` until the next change. */
  #inUse: AllowancesInUse | undefined = NO_ALLOWANCES_IN_USE;
  #sum = 0;
  #inherited = 0;
  /**
   * The sum of the allowances of removed sidecars. They may be reported again after a restart or in a duplicated
   * message.
   */
  #removed = 0;
  /**
   * The connected sidecars, by the time at which to check them next. That time is a multiple of DISCONNECTION_STEP_MS,
   * and less than one step after their first reply expires. So a sweep need not visit the other sidecars.
   */
  readonly #checks = new Map<number, Set<string>>();
  /** No check is due before this time. */
  #nextSweepMs = Number.POSITIVE_INFINITY;

  /**
   * Unacknowledged replies beyond `maxUnacknowledged` are merged. This bounds memory usage if a sidecar never
   * acknowledges a reply.
   */
  constructor(maxUnacknowledged: number) {
    this.#maxUnacknowledged = maxUnacknowledged;
  }

  /**
   * The allowances of disconnected sidecars, as of the last `sweep`. Returns the same object until something changes.
   */
  get inUse(): AllowancesInUse {
    this.#inUse ??= new AllowancesInUse([...this.#inUseSums.values()]);
    return this.#inUse;
  }

  /** The total allowance that earlier owners are known to have given to sidecars. */
  get inherited(): number {
    return this.#inherited;
  }

  /** The sidecars that count as disconnected. */
  get disconnectedIds(): Pick<ReadonlyMap<string, number>, 'size' | 'keys'> {
    return this.#disconnectedSinceMs;
  }

  /** The largest allowance that the sidecar may have. */
  allowanceOf(id: string): number {
    return this.#entries.get(id)?.allowance ?? 0;
  }

  /** The sidecar's allowance if it may be using it, as of the last `sweep`. Otherwise undefined. */
  inUseOf(id: string): AllowanceInUse | undefined {
    const sinceMs = this.#disconnectedSinceMs.get(id);
    return sinceMs === undefined ? undefined : { allowance: this.allowanceOf(id), sinceMs };
  }

  /**
   * Applies a report. A sidecar that starts a new session is assumed to be using its allowance from `sinceMs` until it
   * acknowledges a reply. `sinceMs` is undefined if the sidecar has no allowance to fall back on.
   */
  report(
    id: string,
    { session, acked, allowance, isOver }: AllowanceReport & { readonly isOver?: boolean },
    sinceMs: number | undefined,
    nowMs: number,
  ): void {
    // An earlier owner may have given a closed share's allowance to another sidecar, so it does not count as inherited.
    const entry = this.#entries.get(id) ?? this.#add(id, acked, isOver ? 0 : allowance);
    if (session < entry.session) return;
    if (session > entry.session) {
      // Replies from earlier sessions are obsolete. The sidecar's report replaces them.
      entry.session = session;
      entry.sent =
        sinceMs === undefined ? [] : [{ number: entry.lastReplyNumber, allowance, untilMs: sinceMs }];
    }
    entry.sent = entry.sent.filter(({ number }) => number >= acked);
    const largest = entry.sent.reduce((most, sent) => Math.max(most, sent.allowance), 0);
    const isDisconnected = this.#updateDisconnected(id, entry, nowMs);
    // A disconnected sidecar may still be using its larger allowance, so the difference cannot be reassigned yet.
    if (!isDisconnected || largest > entry.allowance) this.#setAllowance(id, entry, largest);
  }

  /**
   * Raises a sidecar's allowance towards `wanted`, and returns the allowance to send. It can grow only into the
   * unassigned part of the rate, which excludes the part set aside for `missing` sidecars.
   */
  grow(id: string, wanted: number, missing: number): number {
    const entry = this.#entryOf(id);
    if (wanted > entry.allowance && !this.#disconnectedSinceMs.has(id))
      this.#setAllowance(
        id,
        entry,
        Math.min(wanted, entry.allowance + Math.max(0, HALF_OF_RATE - this.#sum - missing)),
      );
    return Math.min(wanted, entry.allowance);
  }

  /** Records a reply and returns it. Pass the allowance that `grow` has just returned. */
  recordReply(
    id: string,
    allowance: number,
    validityMs: number,
    nowMs: number,
  ): Omit<AllowanceReply, 'isLightlyUsed'> {
    const entry = this.#entryOf(id);
    entry.lastReplyNumber += 1;
    // A merged reply has the larger allowance and the earlier expiry, so enough is always set aside.
    const merged = entry.sent.length < this.#maxUnacknowledged ? undefined : entry.sent.pop();
    const untilMs = Math.min(
      nowMs + Math.floor(DISCONNECTED_AFTER * validityMs),
      merged?.untilMs ?? Number.POSITIVE_INFINITY,
    );
    entry.sent.push({
      number: entry.lastReplyNumber,
      allowance: Math.max(allowance, merged?.allowance ?? 0),
      untilMs,
    });
    this.#checkBy(id, entry, untilMs);
    return { session: entry.session, number: entry.lastReplyNumber, allowance, validityMs };
  }

  /** Marks the sidecars whose replies have expired as disconnected. */
  sweep(nowMs: number): void {
    if (nowMs < this.#nextSweepMs) return;
    this.#nextSweepMs = Number.POSITIVE_INFINITY;
    for (const [atMs, ids] of this.#checks) {
      if (atMs > nowMs) {
        this.#nextSweepMs = Math.min(this.#nextSweepMs, atMs);
        continue;
      }
      this.#checks.delete(atMs);
      for (const id of ids) {
        const entry = this.#entryOf(id);
        entry.checkAtMs = Number.POSITIVE_INFINITY;
        this.#updateDisconnected(id, entry, nowMs);
      }
    }
  }

  remove(id: string): void {
    this.#sum -= this.allowanceOf(id);
    this.#removed += this.allowanceOf(id);
    this.#addInUse(id, -this.allowanceOf(id));
    this.#cancelCheck(id);
    this.#entries.delete(id);
    this.#disconnectedSinceMs.delete(id);
  }

  #add(id: string, acked: number, allowance: number): Entry {
    // Do not count the same allowance twice, or the owner would underestimate the allowances of sidecars that have not
    // reported yet.
    const again = Math.min(allowance, this.#removed);
    this.#removed -= again;
    this.#inherited += allowance - again;
    const entry = {
      session: -1,
      lastReplyNumber: acked,
      allowance: 0,
      sent: [],
      checkAtMs: Number.POSITIVE_INFINITY,
    };
    this.#entries.set(id, entry);
    return entry;
  }

  #entryOf(id: string): Entry {
    const entry = this.#entries.get(id);
    if (entry === undefined)
      throw new Error(`sidecar ${id} has no allowance because it has not sent a report`);
    return entry;
  }

  /** Makes sure that the sidecar is checked when `untilMs` has passed. An earlier check schedules the next one. */
  #checkBy(id: string, entry: Entry, untilMs: number): void {
    const atMs = DISCONNECTION_STEP_MS * Math.ceil(untilMs / DISCONNECTION_STEP_MS);
    if (atMs >= entry.checkAtMs) return;
    this.#cancelCheck(id);
    entry.checkAtMs = atMs;
    this.#checks.getOrInsertComputed(atMs, () => new Set()).add(id);
    this.#nextSweepMs = Math.min(this.#nextSweepMs, atMs);
  }

  #cancelCheck(id: string): void {
    this.#checks.get(this.#entries.get(id)?.checkAtMs ?? Number.POSITIVE_INFINITY)?.delete(id);
  }

  /** Re-evaluates whether the sidecar counts as disconnected. Returns true if it does. */
  #updateDisconnected(id: string, entry: Entry, nowMs: number): boolean {
    const { sent, allowance } = entry;
    const untilMs = sent.reduce((first, each) => Math.min(first, each.untilMs), Number.POSITIVE_INFINITY);
    const isDisconnected = untilMs <= nowMs;
    if (!isDisconnected) this.#checkBy(id, entry, untilMs);
    if (isDisconnected === this.#disconnectedSinceMs.has(id)) return isDisconnected;
    if (isDisconnected)
      this.#disconnectedSinceMs.set(id, DISCONNECTION_STEP_MS * Math.floor(untilMs / DISCONNECTION_STEP_MS));
    this.#addInUse(id, isDisconnected ? allowance : -allowance);
    if (!isDisconnected) this.#disconnectedSinceMs.delete(id);
    return isDisconnected;
  }

  #setAllowance(id: string, entry: Entry, allowance: number): void {
    this.#sum += allowance - entry.allowance;
    this.#addInUse(id, allowance - entry.allowance);
    entry.allowance = allowance;
  }

  /** Changes the sum of the allowances in use, if the sidecar is disconnected. */
  #addInUse(id: string, more: number): void {
    const sinceMs = this.#disconnectedSinceMs.get(id);
    if (sinceMs === undefined || more === 0) return;
    const allowance = (this.#inUseSums.get(sinceMs)?.allowance ?? 0) + more;
    if (allowance > ROUNDING) this.#inUseSums.set(sinceMs, { allowance, sinceMs });
    else this.#inUseSums.delete(sinceMs);
    this.#inUse = undefined;
  }
}
