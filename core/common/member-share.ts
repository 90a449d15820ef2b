// How the members of a team share something of which their server has a fixed amount.
//
// A member leaves three units free for each one that it holds. So it gets at most a quarter, less while others hold
// much, and a member that holds nothing gets whatever is free. No number of members has to be known.

const FREE_PER_HELD = 3;

/** How much more a member may take, if it holds `held` and `free` is left for all. */
export function freeForMember(free: number, held: number): number {
  return Math.max(0, free - FREE_PER_HELD * held);
}

/** A capacity as one taker sees it. */
export type CapacityShare = {
  readonly free: number;
  /** Counts the amount even if it is not free. A negative one is given back. */
  take(amount: number): void;
};

/** A fixed amount, and what each member holds of it. */
export class SharedCapacity {
  readonly #size: number;
  readonly #heldBy = new Map<string, number>();
  #used = 0;

  constructor(size: number) {
    this.#size = size;
  }

  get used(): number {
    return this.#used;
  }

  /** `member` is undefined outside a team, where a taker may have all that is free. */
  shareOf(member: string | undefined): CapacityShare {
    const freeOf = (): number =>
      freeForMember(this.#size - this.#used, member === undefined ? 0 : (this.#heldBy.get(member) ?? 0));
    return {
      get free() {
        return freeOf();
      },
      take: (amount) => this.#take(member, amount),
    };
  }

  #take(member: string | undefined, amount: number): void {
    this.#used += amount;
    if (member === undefined) return;
    const held = (this.#heldBy.get(member) ?? 0) + amount;
    if (held === 0) this.#heldBy.delete(member);
    else this.#heldBy.set(member, held);
  }
}
