// The sessions that are active under one limit: those with an allowed call within the last window. Invariants:
// - No window, wherever it begins, has more active sessions than the limit: each new one is counted together with all
//   others.
// - Denied sessions are not remembered, so the limit also bounds the memory.

import type { BucketRow } from './side-bucket.ts';
import { WindowBucket } from './window-bucket.ts';
import type { Release } from './window-room.ts';

/** Tracks the time of each active session's last allowed call. */
export class SessionSet extends WindowBucket {
  readonly kind = 'Sessions';
  /** Keyed by name, least recently active first. Sessions with an unknown name have a numeric key. */
  readonly #activeAtMs = new Map<string | number, number>();
  #unnamed = 0;

  /**
   * Returns Infinity to disable the table's automatic refunds: a session stays active even if its call was never sent.
   */
  freshMark(): number {
    return Number.POSITIVE_INFINITY;
  }

  /** True if the session had a call allowed within the window. */
  has(session: string, nowMs: number): boolean {
    const atMs = this.#activeAtMs.get(session);
    return atMs !== undefined && atMs + this.lastsMs > nowMs;
  }

  /** Records an allowed call of this session. If the session is new, the unit just charged is attributed to it. */
  add(session: string, nowMs: number): void {
    this.#activeAtMs.delete(session);
    this.#activeAtMs.set(session, nowMs);
  }

  /** Copies the sessions from the set that this one replaces. */
  adopt(replaced: SessionSet | undefined): void {
    if (replaced === undefined) return;
    const all = [...this.#activeAtMs, ...replaced.#activeAtMs].sort(([, a], [, b]) => a - b);
    for (const [session, atMs] of all) {
      this.#activeAtMs.delete(session);
      this.#activeAtMs.set(session, atMs);
    }
    this.#unnamed = Math.max(this.#unnamed, replaced.#unnamed);
  }

  /**
   * Units charged without a session name each count as one anonymous session. This happens when a key moves out of an
   * overflow bucket.
   */
  advance({ level, capacity, atMs }: BucketRow, nowMs: number): number {
    for (let known = this.#activeAtMs.size; known < capacity - level; known++)
      this.#activeAtMs.set(this.#unnamed++, atMs);
    for (const [session, activeAtMs] of this.#activeAtMs) {
      if (activeAtMs + this.lastsMs > nowMs) break;
      this.#activeAtMs.delete(session);
    }
    return capacity - this.#activeAtMs.size;
  }

  close(): number {
    return 0;
  }

  protected *releases(): Iterable<Release> {
    for (const atMs of this.#activeAtMs.values()) yield { atMs: atMs + this.lastsMs, units: 1 };
  }
}
