// Charges a new owner's bucket of a rate for the units that sidecars bring from before the takeover.
//
// The earlier owner had charged its leases. But the level that this owner starts with has refilled since, as if no
// sidecar held or refilled any units. Only the `room` that the bucket still had at the start accounts for them:
//
//   charged ≥ brought - room     the level and all shares together fit into the burst
//   charged ≥ refilled           refilled units were never charged, however much room there is
//
// `brought` is each sidecar's share, plus its refill as far as that fits into its own bucket. `charged` is the smallest
// amount that satisfies both lines, and it never falls.
//
// Example: a bucket of 600 starts at level 500, so `room` is 100. Each sidecar's own bucket holds 150.
//
//   A reports a share of 80           brought  80   refilled  0   charged  0
//   B reports a share of 70           brought 150   refilled  0   charged 50
//   B reports that it refilled 60     brought 210   refilled 60   charged 110

/**
 * Tracks the terms of the inequalities in the file header. Only the methods of this class may modify them. `join` and
 * `settle` return the number of units to charge to the bucket now.
 */
export class Inheritance {
  room: number;
  brought = 0;
  refilled = 0;
  charged = 0;
  /**
   * The units that each sidecar carried over from the previous owner. An entry is kept until the sidecar reports its
   * refill.
   */
  readonly #unsettled = new Map<string, number>();

  constructor(room: number) {
    this.room = room;
  }

  /** How many more units sidecars can carry over from the previous owner before the bucket is charged. */
  get roomLeft(): number {
    return Math.max(0, this.room + this.charged - this.brought);
  }

  /** Records units that this owner did not know about. The sidecar either holds them or has spent them. */
  join(id: string, units: number): number {
    if (units > 0) this.#unsettled.set(id, units);
    this.brought += units;
    return this.#charge();
  }

  /**
   * Records how many units the sidecar refilled into its local bucket of size `capacity`. If the sidecar carried no
   * units over from the previous owner, all refilled units are charged.
   */
  settle(id: string, refilled: number, capacity: number): number {
    const brought = this.#unsettled.get(id);
    if (brought === undefined) return refilled;
    this.#unsettled.delete(id);
    this.refilled += refilled;
    this.brought += Math.max(0, Math.min(refilled, capacity - brought));
    return this.#charge();
  }

  /** Removes a sidecar whose units are already charged. It may carry them over again after a restart. */
  leave(id: string, units: number): void {
    this.#unsettled.delete(id);
    this.room += units;
  }

  #charge(): number {
    const before = this.charged;
    this.charged = Math.max(before, this.refilled, this.brought - this.room);
    return this.charged - before;
  }
}
