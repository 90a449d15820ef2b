// Computes when a window log or session set will have room for a call. It accounts for units already used and units
// promised to queued calls. Invariant: a call that arrives at the computed time consumes no promised unit.

/** Units that are scheduled to be released at the same time. */
export type Release = { readonly atMs: number; readonly units: number };

/** A bucket and its usage at one moment. */
export type WindowRoom = {
  readonly nowMs: number;
  readonly capacity: number;
  readonly used: number;
  /** The release times of the used units, earliest first. */
  releases(): Iterable<Release>;
  /** How long a charged unit counts as used. */
  readonly lastsMs: number;
};

/** A call that is ahead in the queue, and when it is due. */
export type CallAhead = { readonly amount: number; readonly dueMs: number };

/**
 * Returns the time at which the bucket has room for `amount` in addition to the queued calls in `ahead`, or Infinity if
 * it never will. `ahead` must be ordered by time.
 */
export function roomAtMs(room: WindowRoom, ahead: readonly CallAhead[], amount: number): number {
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

/**
 * Projects the bucket's state after `amount` units have been granted to other calls, each as soon as capacity is
 * available.
 */
export function roomBehind(room: WindowRoom, amount: number): WindowRoom {
  if (amount === 0 || room.capacity < 1) return room;
  return {
    ...room,
    used: room.used + amount,
    *releases() {
      yield* room.releases();
      let left = amount;
      // At most one full capacity is granted per window. The remainder is deferred to the next window.
      for (let lastsMs = room.lastsMs; left > 0; lastsMs += room.lastsMs) {
        for (const { atMs, units } of availabilityTimes(room)) {
          const served = Math.min(left, units);
          if (served > 0) yield { atMs: atMs + lastsMs, units: served };
          left -= served;
        }
      }
    },
  };
}

/** Yields the earliest time at which each unit of the bucket's capacity becomes available. */
function* availabilityTimes({ nowMs, capacity, used, releases }: WindowRoom): Iterable<Release> {
  let surplus = used - capacity;
  if (surplus < 0) yield { atMs: nowMs, units: -surplus };
  for (const { atMs, units } of releases()) {
    const room = units - Math.max(0, surplus);
    surplus -= units;
    if (room > 0) yield { atMs, units: room };
  }
}
