// Arguments and paths as expressions see them. Callers make them as large as they like: only what an expression reads is
// looked at, and what would take long has no answer.

/** Elements of a list that macros walk and `in` looks through. */
export const MAX_ELEMENTS = 32;

/** Characters of a text that is searched, joined or ordered. */
export const MAX_TEXT = 256;

/** Thrown where there is no answer: what cannot be told makes a limit apply. */
const NOT_KNOWN = new Error('not known');

/** A short text, a number, a truth and null are what the library takes for them; all else is a Json. */
export function toCel(json: unknown): unknown {
  const isText = typeof json === 'string';
  const isOwn = isText ? json.length <= MAX_TEXT : typeof json !== 'object' || json === null;
  return isOwn ? json : new Json(json as string | object);
}

/** A map, a list or a long text. The library asks a Map for elements: by `get` for one, by `keys` for those to walk. */
export class Json extends Map<unknown, unknown> {
  readonly #value: string | object;

  constructor(value: string | object) {
    super();
    this.#value = value;
  }

  /** Undefined, an error to the library, where there is no such element. */
  override get(key: unknown): unknown {
    const value = this.#value;
    // Names for maps, whole numbers for lists.
    const isKey = typeof value === 'object' && (typeof key === 'string') !== Array.isArray(value);
    const name = key as keyof typeof value;
    return isKey && Object.hasOwn(value, name) ? toCel(value[name]) : undefined;
  }

  override keys(): MapIterator<unknown> {
    return this.#elements.map(toCel).values();
  }

  /** Is this in the list, or the name of a field of the map? */
  includes(item: unknown): boolean {
    if (typeof item === 'object' && item !== null) throw NOT_KNOWN;
    const isMap = typeof this.#value === 'object' && !Array.isArray(this.#value);
    if (isMap && typeof item === 'string') return Object.hasOwn(this.#value as object, item);
    // Whole numbers are bigints to the library, and never in JSON.
    return this.#elements.includes(typeof item === 'bigint' ? Number(item) : item);
  }

  equals(text: string): boolean {
    return this.#value === text;
  }

  /** The long text that this is. */
  get text(): string {
    if (typeof this.#value === 'string') return this.#value;
    throw NOT_KNOWN;
  }

  /** Of a text or list; maps have none. */
  get length(): number {
    return Array.isArray(this.#value) ? this.#value.length : this.text.length;
  }

  get #elements(): readonly unknown[] {
    if (Array.isArray(this.#value) && this.#value.length <= MAX_ELEMENTS) return this.#value;
    throw NOT_KNOWN;
  }
}

/** A map that could have any fields. To the library null has none, so has() would be false of it. */
export class UnreadableJson extends Json {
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

/** Lists and maps are not compared, nor are two long texts. */
export function compareJson(): never {
  throw NOT_KNOWN;
}
