// A map of bounded size, for state whose keys come from outside.

/** A new key beyond `maxSize` evicts the oldest one. Reading a key or setting it again does not change its place. */
export class BoundedMap<Value> extends Map<string, Value> {
  readonly #maxSize: number;

  constructor(maxSize: number) {
    super();
    this.#maxSize = maxSize;
  }

  override set(key: string, value: Value): this {
    super.set(key, value);
    if (this.size > this.#maxSize) this.delete(this.keys().next().value ?? key);
    return this;
  }

  /** Sets the key and makes it the last to be evicted. */
  setNewest(key: string, value: Value): void {
    this.delete(key);
    this.set(key, value);
  }
}
