// A value in another program's configuration, with its line number. All scalars are read as strings, so that names such
// as `no` and `007` are not converted to booleans or numbers.

import { isMap, listOf } from '../../core/common/plain-value.ts';

const NULL = /^(?:|~|null|Null|NULL|None)$/;

/** Matches keys that look like setting names. Other keys are never shown, because they may be credentials. */
const SETTING_NAME = /^(?=.{1,64}$)\$?[a-z][A-Za-z]{0,23}(?:_(?:[a-z]{1,16}|\d{1,3}(?:k|hr)))*$/;

/** Bounds recursion through circular YAML aliases. */
export const MAX_DEPTH = 16;

/** The source location of a value. */
export type Place = { readonly line: number; placeOf(key: string | number): Place };

/** A map, a list, a string, or an unset value. */
export class SourceValue {
  readonly keys: readonly (string | number)[];
  readonly #value: unknown;
  readonly #place: Place;
  #children: readonly SourceValue[] | undefined;

  constructor(value: unknown, keys: SourceValue['keys'], place: Place) {
    this.#value = typeof value === 'string' && NULL.test(value) ? undefined : (value ?? undefined);
    this.keys = keys;
    this.#place = place;
  }

  /** The line number. For a merged field, this is the line of the map it was merged into. */
  get line(): number {
    return this.#place.line;
  }

  get isSet(): boolean {
    return this.#value !== undefined;
  }

  /** The string value, or undefined if this is not a scalar. */
  get text(): string | undefined {
    return typeof this.#value === 'string' ? this.#value : undefined;
  }

  /** The key in the parent map, or '' for a list item. */
  get key(): string {
    const last = this.keys.at(-1);
    return typeof last === 'string' ? last : '';
  }

  /** The path of the value, such as `model_list[0].litellm_params.rpm`. Safe to print. */
  get path(): string {
    const show = (key: string | number): string =>
      typeof key === 'number' ? `[${key}]` : `.${SETTING_NAME.test(key) ? key : '*'}`;
    return this.keys.map(show).join('').replace(/^\./, '');
  }

  /** The fields of a map or the items of a list. Repeated calls return the same instances. */
  get children(): readonly SourceValue[] {
    const value = this.keys.length < MAX_DEPTH ? this.#value : undefined;
    const entries = isMap(value) ? Object.entries(value) : [...listOf(value).entries()];
    this.#children ??= entries.map(
      ([key, child]) => new SourceValue(child, [...this.keys, key], this.#place.placeOf(key)),
    );
    return this.#children;
  }

  /** The items of a list. A scalar is treated as a single-item list. */
  get items(): readonly SourceValue[] {
    return this.text === undefined ? this.children.filter(({ key }) => key === '') : [this];
  }

  /** Returns the first of these fields that is set, or an unset value if none is. */
  field(...names: readonly string[]): SourceValue {
    const fields = names.flatMap((name) => this.children.filter(({ key, isSet }) => key === name && isSet));
    return fields[0] ?? new SourceValue(undefined, [...this.keys, names[0] ?? ''], this.#place);
  }
}
