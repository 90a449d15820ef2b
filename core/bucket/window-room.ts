// When a bucket whose units are each used for a while has room: the moment at which enough of what is used, and of what
// others are promised, has come back. Whoever comes at that moment takes nothing that anybody was promised, whether he
// comes before or after them: of all that is used or promised, no more than the rest of the bucket is still to come back.

import type { Release } from './side-bucket.ts';

/** A bucket and what is used of it at a moment. */
export type WindowRoom = {
  readonly nowMs: number;
  readonly capacity: number;
  readonly used: number;
  /** When what is used comes back, soonest first. */
  releases(): Iterable<Release>;
  /** How long what is taken is used. */
  readonly lastsMs: number;
};

/** Somebody who comes first, and when. */
export type Ahead = { readonly amount: number; readonly dueMs: number };

/** When the bucket has room for the amount beside all those ahead, who stand in the order of their times; Infinity for never. */
export function roomAtMs(room: WindowRoom, ahead: readonly Ahead[], amount: number): number {
  let missing = room.used + amount - room.capacity;
  for (const each of ahead) missing += each.amount;
  if (missing <= 0) return room.nowMs;
  for (const { atMs, units } of room.releases()) {
    missing -= units;
    if (missing <= 0) return Math.max(room.nowMs, atMs);
  }
  for (const each of ahead) {
    missing -= each.amount;
    if (missing <= 0) return Math.max(room.nowMs, each.dueMs) + room.lastsMs;
  }
  return Number.POSITIVE_INFINITY;
}

/** The same bucket once it serves `amount` to others first, each unit as soon as there is room. */
export function roomBehind(room: WindowRoom, amount: number): WindowRoom {
  if (amount === 0 || room.capacity < 1) return room;
  return {
    ...room,
    used: room.used + amount,
    *releases() {
      yield* room.releases();
      let left = amount;
      // What one round of the bucket does not serve, the next one does, a while later.
      for (let lastsMs = room.lastsMs; left > 0; lastsMs += room.lastsMs) {
        for (const { atMs, units } of servings(room)) {
          const served = Math.min(left, units);
          if (served > 0) yield { atMs: atMs + lastsMs, units: served };
          left -= served;
        }
      }
    },
  };
}

/** When the bucket first has room for each unit of its size. */
function* servings({ nowMs, capacity, used, releases }: WindowRoom): Iterable<Release> {
  let surplus = used - capacity;
  if (surplus < 0) yield { atMs: nowMs, units: -surplus };
  for (const { atMs, units } of releases()) {
    const room = units - Math.max(0, surplus);
    surplus -= units;
    if (room > 0) yield { atMs, units: room };
  }
}
