// Arguments and paths as expressions see them. Callers can make them arbitrarily large. So only the parts that an
// expression reads are converted, and operations that would take long are errors.

/** The longest list that macros and `in` iterate over. */
export const MAX_ELEMENTS = 32;

/** The longest string, in characters, that can be searched, concatenated or ordered. */
export const MAX_TEXT = 256;

/** Thrown if an operation has no result. The expression then counts as true, so its rule applies. */
const NOT_KNOWN = new Error('value is unknown');

/**
 * Passes short strings, numbers, booleans and null to the library as they are, and wraps all other values in a Json.
 */
export function toCel(json: unknown): unknown {
  const isText = typeof json === 'string';
  const isOwn = isText ? json.length <= MAX_TEXT : typeof json !== 'object' || json === null;
  return isOwn ? json : new CelJson(json as string | object);
}

/**
 * A map, a list or a long string. It extends Map because the library reads elements by `get` and iterates by `keys`.
 */
export class CelJson extends Map<unknown, unknown> {
  readonly #value: string | object;

  constructor(value: string | object) {
    super();
    this.#value = value;
  }

  /** Returns undefined, which the library treats as an error, if there is no such element. */
  override get(key: unknown): unknown {
    const value = this.#value;
    // Maps accept only string keys, and lists only integer indexes.
    const isKey = typeof value === 'object' && (typeof key === 'string') !== Array.isArray(value);
    const name = key as keyof typeof value;
    return isKey && Object.hasOwn(value, name) ? toCel(value[name]) : undefined;
  }

  override keys(): MapIterator<unknown> {
    return this.#elements.map(toCel).values();
  }

  /** Whether the item is in the list, or is a key of the map. */
  includes(item: unknown): boolean {
    if (typeof item === 'object' && item !== null) throw NOT_KNOWN;
    const isMap = typeof this.#value === 'object' && !Array.isArray(this.#value);
    if (isMap && typeof item === 'string') return Object.hasOwn(this.#value as object, item);
    // The library's integers are bigints, and JSON has none.
    return this.#elements.includes(typeof item === 'bigint' ? Number(item) : item);
  }

  equals(text: string): boolean {
    return this.#value === text;
  }

  /**
   * The wrapped long string.
   *
   * @throws NOT_KNOWN if the value is not a string.
   */
  get text(): string {
    if (typeof this.#value === 'string') return this.#value;
    throw NOT_KNOWN;
  }

  /**
   * The length of a string or list.
   *
   * @throws NOT_KNOWN if the value is a map.
   */
  get length(): number {
    return Array.isArray(this.#value) ? this.#value.length : this.text.length;
  }

  get #elements(): readonly unknown[] {
    if (Array.isArray(this.#value) && this.#value.length <= MAX_ELEMENTS) return this.#value;
    throw NOT_KNOWN;
  }
}

/**
 * A map whose fields are unknown. Null cannot represent this, because the library treats null as an empty map and has()
 * would return false.
 */
export class UnreadableJson extends CelJson {
  constructor() {
    super({});
  }

  override get(): never {
    throw NOT_KNOWN;
  }

  override includes(): never {
    throw NOT_KNOWN;
  }
}

/**
 * The equality operator for lists, maps and two long strings, none of which can be compared.
 *
 * @throws NOT_KNOWN always.
 */
export function compareJson(): never {
  throw NOT_KNOWN;
}
