// A value in another program's configuration, with its line. All scalars are text, so that `no` and `007` stay names.

import { isMap, listOf } from '../../core/common/plain-value.ts';

const NULL = /^(?:|~|null|Null|NULL|None)$/;

/** Only keys that look like the name of a setting are shown: any other may be a credential. */
const SETTING_NAME = /^(?=.{1,64}$)\$?[a-z][A-Za-z]{0,23}(?:_(?:[a-z]{1,16}|\d{1,3}(?:k|hr)))*$/;

/** Anchors that refer to their own parents have no end. */
export const MAX_DEPTH = 16;

/** Where a value is written. */
export type Place = { readonly line: number; placeOf(key: string | number): Place };

/** A map, a list, a text, or nothing. */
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

  /** For a merged field, that of the map which it was merged into. */
  get line(): number {
    return this.#place.line;
  }

  get isSet(): boolean {
    return this.#value !== undefined;
  }

  /** Undefined unless it is a scalar. */
  get text(): string | undefined {
    return typeof this.#value === 'string' ? this.#value : undefined;
  }

  /** Its own key; '' for the item of a list. */
  get key(): string {
    const last = this.keys.at(-1);
    return typeof last === 'string' ? last : '';
  }

  /** Safe to print: `model_list[0].litellm_params.rpm`. */
  get path(): string {
    const show = (key: string | number): string =>
      typeof key === 'number' ? `[${key}]` : `.${SETTING_NAME.test(key) ? key : '*'}`;
    return this.keys.map(show).join('').replace(/^\./, '');
  }

  /** The fields of a map or the items of a list, always as the same objects. */
  get children(): readonly SourceValue[] {
    const value = this.keys.length < MAX_DEPTH ? this.#value : undefined;
    const entries = isMap(value) ? Object.entries(value) : [...listOf(value).entries()];
    this.#children ??= entries.map(
      ([key, child]) => new SourceValue(child, [...this.keys, key], this.#place.placeOf(key)),
    );
    return this.#children;
  }

  /** The items of a list. A single text counts as a list of one. */
  get items(): readonly SourceValue[] {
    return this.text === undefined ? this.children.filter(({ key }) => key === '') : [this];
  }

  /** The first of these fields that is set. If none is, a value that is not set. */
  field(...names: readonly string[]): SourceValue {
    const fields = names.flatMap((name) => this.children.filter(({ key, isSet }) => key === name && isSet));
    return fields[0] ?? new SourceValue(undefined, [...this.keys, names[0] ?? ''], this.#place);
  }
}
