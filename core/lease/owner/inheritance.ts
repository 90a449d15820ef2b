// Accounts for the units of one rate bucket that sidecars have from before this owner took over. The earlier owner
// saved its leases as used. But the saved level has refilled since, as if sidecars had neither held nor refilled any.
// Invariant: the charge never falls, and covers both what they refilled and what they had beyond the bucket's room.

/** `join` and `settle` return the units to charge to the bucket now. */
export class Inheritance {
  /** What the bucket lacked of being full. */
  #room: number;
  #had = 0;
  #refilled = 0;
  #charged = 0;
  /** Units by sidecar, until that sidecar reports what it refilled. */
  readonly #held = new Map<string, number>();

  constructor(room: number) {
    this.#room = room;
  }

  /** Units that further sidecars may bring without a charge. */
  get roomLeft(): number {
    return Math.max(0, this.#room + this.#charged - this.#had);
  }

  /** Adds units that a sidecar holds or has spent, and that this owner did not know of. */
  join(id: string, units: number): number {
    if (units > 0) this.#held.set(id, units);
    this.#had += units;
    return this.#charge();
  }

  /** Adds units that the sidecar refilled from its allowance, in a bucket of `size` units. */
  settle(id: string, refilled: number, size: number): number {
    const held = this.#held.get(id);
    if (held === undefined) return refilled;
    this.#held.delete(id);
    this.#refilled += refilled;
    this.#had += Math.max(0, Math.min(refilled, size - held));
    return this.#charge();
  }

  /** Removes a sidecar whose units are already charged. After a restart it may report them again. */
  leave(id: string, units: number): void {
    this.#held.delete(id);
    this.#room += units;
  }

  #charge(): number {
    const before = this.#charged;
    this.#charged = Math.max(before, this.#refilled, this.#had - this.#room);
    return this.#charged - before;
  }
}
