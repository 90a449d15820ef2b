// A map of bounded size, for caches and for state keyed by untrusted input. Invariant: `weight` is the sum of the
// weights of all values, and at most `maxWeight`.

/**
 * A map that evicts its oldest keys when full. `get` and `set` do not reorder keys, so eviction is FIFO; call {@link
 * setNewest} on each access for LRU eviction.
 */
export class BoundedMap<Value extends NonNullable<unknown>, Key = string> extends Map<Key, Value> {
  readonly #maxWeight: number;
  readonly #weigh: (value: Value) => number;
  #weight = 0;

  /** By default each value weighs 1. The weight of a value must not change while it is in the map. */
  constructor(maxWeight: number, weigh: (value: Value) => number = weighOne) {
    super();
    this.#maxWeight = maxWeight;
    this.#weigh = weigh;
  }

  get weight(): number {
    return this.#weight;
  }

  /** Evicts other keys, oldest first, until the value fits. A value above `maxWeight` leaves the map empty. */
  override set(key: Key, value: Value): this {
    this.#weight += this.#weigh(value) - this.#weightAt(key);
    super.set(key, value);
    if (this.#weight <= this.#maxWeight) return this;
    for (const oldest of this.keys()) {
      if (oldest !== key) this.delete(oldest);
      if (this.#weight <= this.#maxWeight) return this;
    }
    this.clear();
    return this;
  }

  /** Sets the key and makes it the last to be evicted. */
  setNewest(key: Key, value: Value): void {
    this.delete(key);
    this.set(key, value);
  }

  // The inherited `getOrInsert` and `getOrInsertComputed` do not call `set`, so they would ignore the bound.
  override getOrInsert(key: Key, value: Value): Value {
    return this.getOrInsertComputed(key, () => value);
  }

  override getOrInsertComputed(key: Key, create: (key: Key) => Value): Value {
    const value = this.get(key) ?? create(key);
    this.set(key, value);
    return value;
  }

  override delete(key: Key): boolean {
    this.#weight -= this.#weightAt(key);
    return super.delete(key);
  }

  override clear(): void {
    super.clear();
    this.#weight = 0;
  }

  #weightAt(key: Key): number {
    const value = this.get(key);
    return value === undefined ? 0 : this.#weigh(value);
  }
}

function weighOne(): number {
  return 1;
}
