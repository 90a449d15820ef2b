// Arguments and paths as expressions see them. Callers can make them arbitrarily large. So only the parts that an
// expression reads are converted, and one evaluation may read only so much.

import { isUncertain } from '../../call/arguments.ts';

/** The longest list that macros and `in` iterate over. */
export const MAX_ELEMENTS = 1_024;

/** The length that the size limit of a policy assumes for a list in the arguments. */
export const USUAL_ELEMENTS = 32;

/** The most characters of long strings that one evaluation may search, compare or concatenate. */
export const MAX_CHARACTERS = 2 ** 25;

/** The library gets strings up to this length as they are. Any of its operations on them is fast. */
const SHORT_TEXT = 256;

/** What it costs to test an element of a list, in characters. */
const ELEMENT_COST = 16;

/** Thrown if an operation has no result. The expression then counts as true, so its rule applies. */
const NOT_KNOWN = new Error('value is unknown');

/** What the current evaluation may still read. */
export class ReadAllowance {
  #left = MAX_CHARACTERS;

  /** Call before each evaluation. */
  reset(): void {
    this.#left = MAX_CHARACTERS;
  }

  /** @throws NOT_KNOWN if the allowance is used up. */
  spend(characters: number): void {
    this.#left -= characters;
    if (this.#left < 0) throw NOT_KNOWN;
  }
}

/**
 * Passes short strings, numbers, booleans and null to the library as they are, and wraps all other values in a Json.
 */
export function toCel(json: unknown, allowance: ReadAllowance): unknown {
  const isText = typeof json === 'string';
  const isOwn = isText ? json.length <= SHORT_TEXT : typeof json !== 'object' || json === null;
  return isOwn ? json : new CelJson(json as string | object, allowance);
}

/**
 * A map, a list or a long string. It extends Map because the library reads elements by `get` and iterates by `keys`.
 */
export class CelJson extends Map<unknown, unknown> {
  readonly #value: string | object;
  readonly #allowance: ReadAllowance;

  constructor(value: string | object, allowance: ReadAllowance) {
    super();
    this.#value = value;
    this.#allowance = allowance;
  }

  /** Returns undefined, which the library treats as an error, if there is no such element. */
  override get(key: unknown): unknown {
    const value = this.#value;
    // Maps accept only string keys, and lists only integer indexes.
    if (typeof value !== 'object' || (typeof key === 'string') === Array.isArray(value)) return undefined;
    if (typeof key === 'string' && isUncertain(value, key)) throw NOT_KNOWN;
    const name = key as keyof typeof value;
    return Object.hasOwn(value, name) ? toCel(value[name], this.#allowance) : undefined;
  }

  override keys(): MapIterator<unknown> {
    return this.#elements.map((element) => toCel(element, this.#allowance)).values();
  }

  /** Whether the item is in the list, or is a key of the map. */
  includes(item: unknown): boolean {
    const isMap = typeof this.#value === 'object' && !Array.isArray(this.#value);
    if (isMap && typeof item === 'string') return this.get(item) !== undefined;
    if (item instanceof CelJson) return this.#elements.some((element) => item.#isText(element));
    if (typeof item === 'object' && item !== null) throw NOT_KNOWN;
    // The library's integers are bigints, and JSON has none.
    return this.#elements.includes(typeof item === 'bigint' ? Number(item) : item);
  }

  /**
   * Whether this is the given string.
   *
   * @throws NOT_KNOWN for a list that has the value, because a server may use one element of a repeated parameter.
   */
  equals(value: Scalar): boolean {
    if (Array.isArray(this.#value) && this.#elements.some((element) => isSameValue(element, value)))
      throw NOT_KNOWN;
    return this.#value === value;
  }

  /**
   * The wrapped long string, for an operation that reads about `characters` of it.
   *
   * @throws NOT_KNOWN if the value is not a string, or if the evaluation has read too much.
   */
  read(characters = this.length): string {
    if (typeof this.#value !== 'string') throw NOT_KNOWN;
    this.#allowance.spend(characters);
    return this.#value;
  }

  /**
   * The length of a string or list.
   *
   * @throws NOT_KNOWN if the value is a map.
   */
  get length(): number {
    return Array.isArray(this.#value) ? this.#value.length : this.read(0).length;
  }

  #isText(other: unknown): boolean {
    return this.read(typeof other === 'string' ? other.length : 0) === other;
  }

  get #elements(): readonly unknown[] {
    if (!Array.isArray(this.#value) || this.#value.length > MAX_ELEMENTS) throw NOT_KNOWN;
    this.#allowance.spend(ELEMENT_COST * this.#value.length);
    return this.#value;
  }
}

/**
 * A map whose fields are unknown. Null cannot represent this, because the library treats null as an empty map and has()
 * would return false.
 */
export class UnreadableJson extends CelJson {
  constructor() {
    super({}, new ReadAllowance());
  }

  override get(): never {
    throw NOT_KNOWN;
  }

  override includes(): never {
    throw NOT_KNOWN;
  }
}

/**
 * The equality operator for a list literal and a value of the arguments, which cannot be compared.
 *
 * @throws NOT_KNOWN always.
 */
export function compareJson(): never {
  throw NOT_KNOWN;
}

/** A string, number or boolean of an expression. Its integers are bigints. */
export type Scalar = string | number | bigint | boolean;

const DECIMAL = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/;
const TRUE = /^(?:true|t|yes|y|on|1)$/i;
const FALSE = /^(?:false|f|no|n|off|0)$/i;

/**
 * The number that a string spells. Query parameters are always strings, and many servers convert those in JSON too.
 *
 * @throws NOT_KNOWN unless the string is a plain decimal.
 */
export function toNumber(text: string): number {
  if (DECIMAL.test(text)) return Number(text);
  throw NOT_KNOWN;
}

/**
 * Whether a value of the arguments is the expression's value, or spells its number.
 *
 * @throws NOT_KNOWN if servers may differ, as they do about `010` or `1e3`.
 */
export function isSameValue(given: unknown, value: Scalar): boolean {
  const expected = typeof value === 'bigint' ? Number(value) : value;
  if (typeof given !== 'string' || typeof expected === 'string') return given === expected;
  if (typeof expected === 'number') return /^[\s+.-]*\d/.test(given) && toNumber(given) === expected;
  // Some servers convert a string that spells a boolean, and others do not. They agree only that it is not the opposite.
  if ((expected ? FALSE : TRUE).test(given)) return false;
  throw NOT_KNOWN;
}

/** V8 searches for a pattern of up to this length in linear time. */
const LINEAR_PATTERN = 250;

/** Like `text.includes(part)`, but in linear time for any `part` (Knuth, Morris and Pratt). */
export function containsText(text: string, part: string): boolean {
  if (part.length <= LINEAR_PATTERN || part.length >= text.length) return text.includes(part);
  const borders = new Int32Array(part.length);
  const extend = (matched: number, code: number): number => {
    let length = matched;
    while (length > 0 && part.charCodeAt(length) !== code) length = borders[length - 1] ?? 0;
    return part.charCodeAt(length) === code ? length + 1 : 0;
  };
  for (let at = 1; at < part.length; at++) borders[at] = extend(borders[at - 1] ?? 0, part.charCodeAt(at));
  let matched = 0;
  for (let at = 0; at < text.length && matched < part.length; at++)
    matched = extend(matched, text.charCodeAt(at));
  return matched === part.length;
}
