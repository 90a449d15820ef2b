// Divides a fixed server resource among the callers of a gateway.
//
// By default, a caller must leave three units free for each unit that it uses. It therefore gets at most a quarter of the
// resource, and less under contention. A caller that uses nothing yet can acquire from whatever is free.
// The number of callers need not be known.

const FREE_PER_USED = 3;

/**
 * Returns how much more a caller may acquire, given that it already uses `usedByCaller` units and that `free` units are
 * available overall.
 */
export function freeForCaller(free: number, usedByCaller: number): number {
  return Math.max(0, free - FREE_PER_USED * usedByCaller);
}

/** A borrowing caller must leave this fraction of the resource free, plus the same fraction of what it uses. */
const RESERVED_FRACTION = 1 / 16;

/** Returns how much more a caller may acquire of a resource of `size` units. */
type ShareRule = (free: number, usedByCaller: number, size: number) => number;

/**
 * Like `freeForCaller`, but a caller may also borrow idle units: a lone one gets 88 % of the resource. The more it uses,
 * the more it must leave free, so it yields to others as its units are released. Units that are not soon released
 * must be reclaimed; see `mustYield`.
 */
export function freeForBorrower(free: number, usedByCaller: number, size: number): number {
  return Math.max(
    freeForCaller(free, usedByCaller),
    free - Math.ceil(RESERVED_FRACTION * (size + usedByCaller)),
  );
}

/** One consumer's view of a shared capacity. */
export type CapacityShare = {
  readonly free: number;
  /** Acquires the amount even if it exceeds the free capacity. A negative amount releases capacity. */
  acquire(amount: number): void;
};

/** A fixed capacity that tracks how much each caller has acquired. */
export class SharedCapacity {
  readonly #size: number;
  readonly #rule: ShareRule;
  readonly #usedBy = new Map<string, number>();
  #used = 0;

  constructor(size: number, rule: ShareRule = freeForCaller) {
    this.#rule = rule;
    this.#size = size;
  }

  get used(): number {
    return this.#used;
  }

  /** Whether others have used up most of the reserve, while this caller still uses more than its share of an idle resource. */
  mustYield(caller: string): boolean {
    const isBorrowing = (this.#usedBy.get(caller) ?? 0) > this.#size / (1 + FREE_PER_USED);
    return isBorrowing && this.#size - this.#used < RESERVED_FRACTION * this.#size;
  }

  /** Returns a caller's view. `caller` is undefined outside a gateway, where a consumer may use all free capacity. */
  shareOf(caller: string | undefined): CapacityShare {
    const freeOf = (): number =>
      this.#rule(
        this.#size - this.#used,
        caller === undefined ? 0 : (this.#usedBy.get(caller) ?? 0),
        this.#size,
      );
    return {
      get free() {
        return freeOf();
      },
      acquire: (amount) => this.#acquire(caller, amount),
    };
  }

  #acquire(caller: string | undefined, amount: number): void {
    this.#used += amount;
    if (caller === undefined) return;
    const usedByCaller = (this.#usedBy.get(caller) ?? 0) + amount;
    if (usedByCaller === 0) this.#usedBy.delete(caller);
    else this.#usedBy.set(caller, usedByCaller);
  }
}
