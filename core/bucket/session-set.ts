// The sessions that are active under one limit: those that made an admitted call within the last window. In no window,
// wherever it begins, have more of them been active: of the sessions with a call in it the last newcomer was counted beside
// all others. Memory is bounded by the limit, because a session that is refused is not remembered.

import type { Past, Release, SideBucket } from './side-bucket.ts';

/** When each active session was last admitted. A bucket of `limit` units has at most `limit` of them. */
export class SessionSet implements SideBucket {
  readonly kind = 'Sessions';
  readonly lastsMs: number;
  /** By name, least recently active first; those that nobody knows by name are numbered. */
  readonly #activeAtMs = new Map<string | number, number>();
  #unnamed = 0;

  constructor(windowMs: number) {
    this.lastsMs = windowMs;
  }

  /** A session stays active although its call was never sent, so the table closes nothing by itself. */
  freshMark(): number {
    return Number.POSITIVE_INFINITY;
  }

  /** Was the session admitted within the window? */
  has(session: string, nowMs: number): boolean {
    const atMs = this.#activeAtMs.get(session);
    return atMs !== undefined && atMs + this.lastsMs > nowMs;
  }

  /** A call of this session was admitted. What it was charged as a newcomer is thereby known. */
  admit(session: string, nowMs: number): void {
    this.#activeAtMs.delete(session);
    this.#activeAtMs.set(session, nowMs);
  }

  /** What was charged without a name, as when a key comes out of a shared bucket, counts as sessions of its own. */
  advance({ used, atMs }: Past, nowMs: number): number {
    for (let known = this.#activeAtMs.size; known < used; known++)
      this.#activeAtMs.set(this.#unnamed++, atMs);
    for (const [session, activeAtMs] of this.#activeAtMs) {
      if (activeAtMs + this.lastsMs > nowMs) break;
      this.#activeAtMs.delete(session);
    }
    return this.#activeAtMs.size;
  }

  close(): number {
    return 0;
  }

  *releases(): Iterable<Release> {
    for (const atMs of this.#activeAtMs.values()) yield { atMs: atMs + this.lastsMs, units: 1 };
  }
}
