// What sidecars have of one bucket of a rate that this owner has not leased to them.
//
// An earlier owner saved its leases as used. But what is saved has refilled since, up to the whole bucket, as if sidecars had neither held
// nor refilled anything. So the bucket is charged what they refilled, or what they had beyond its room, whichever is more.

/** `join` and `settle` return the units that the bucket is to be charged now. */
export class Inheritance {
  /** What the bucket lacked of being full. */
  #room: number;
  #had = 0;
  #refilled = 0;
  #charged = 0;
  /** By sidecar, until it has said what it refilled. */
  readonly #held = new Map<string, number>();

  constructor(room: number) {
    this.#room = room;
  }

  /** Units that further sidecars may have without a charge. */
  get roomLeft(): number {
    return Math.max(0, this.#room + this.#charged - this.#had);
  }

  /** A sidecar holds so many units, or has spent them, of which this owner knows nothing. */
  join(id: string, units: number): number {
    if (units > 0) this.#held.set(id, units);
    this.#had += units;
    return this.#charge();
  }

  /** It has refilled so many by itself, in a bucket of this size. */
  settle(id: string, refilled: number, size: number): number {
    const held = this.#held.get(id);
    if (held === undefined) return refilled;
    this.#held.delete(id);
    this.#refilled += refilled;
    this.#had += Math.max(0, Math.min(refilled, size - held));
    return this.#charge();
  }

  /** It is gone with so many units, which are out of the bucket. After a restart it may come again with them. */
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
