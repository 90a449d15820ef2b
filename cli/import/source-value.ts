// A value in another program's configuration, with its line. All scalars are text, so that `no` and `007` stay names.

import { isAlias, isMap as isMapNode, isNode, isScalar, isSeq } from 'yaml';
import { isMap, listOf, mapOf } from '../../core/common/plain-value.ts';
import { oddCharacterHint } from '../../runtime/odd-character.ts';
import { Problem } from '../../runtime/problem.ts';
import { errorsOf, readDocuments, type YamlDocument } from '../policy/yaml-document.ts';

/** As for LiteLLM, and not as for kubectl, a key beside `<<` always wins. */
const AS_TEXT = { schema: 'failsafe', customTags: [], merge: true };

const NULL = /^(?:|~|null|Null|NULL|None)$/;

/** Only keys that look like the name of a setting are shown: any other may be a credential. */
const SETTING_NAME = /^(?=.{1,48}$)[a-z][A-Za-z]{0,23}(?:_[a-z]{1,16})*$/;

/** Anchors that refer to their own parents have no end. */
const MAX_DEPTH = 16;
const MAX_ALIASES = 10_000;

type Place = { readonly document: YamlDocument; readonly node: unknown; readonly line: number };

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
      ([key, child]) => new SourceValue(child, [...this.keys, key], placeOf(this.#place, key)),
    );
    return this.#children;
  }

  /** The first of these fields that is set. If none is, a value that is not set. */
  field(...names: readonly string[]): SourceValue {
    const fields = names.flatMap((name) => this.children.filter(({ key, isSet }) => key === name && isSet));
    return fields[0] ?? new SourceValue(undefined, [...this.keys, names[0] ?? ''], this.#place);
  }
}

function placeOf({ document, node: written, line }: Place, key: string | number): Place {
  const node = isAlias(written) ? written.resolve(document.parsed) : written;
  const pair = isMapNode(node)
    ? node.items.find((item) => isScalar(item.key) && item.key.value === key)
    : undefined;
  const item = isSeq(node) ? node.items[Number(key)] : undefined;
  const start = pair?.key ?? item;
  const at = isNode(start) ? start.range?.[0] : undefined;
  return {
    document,
    node: pair?.value ?? item,
    line: at === undefined ? line : document.positionAt(at).line,
  };
}

/** The documents of a YAML or JSON text. Throws a Problem (INVALID) that quotes nothing of the text. */
export function readSource(text: string): SourceValue[] {
  return readDocuments(text, AS_TEXT).map((document) => {
    const [error] = errorsOf(document);
    if (error !== undefined) {
      const cause = error.code.toLowerCase().replaceAll('_', ' ');
      const { line } = document.positionAt(error.pos[0]);
      throw new Problem(
        'INVALID',
        `line ${line} is not valid YAML or JSON (${cause})${oddCharacterHint(text)}`,
      );
    }
    return new SourceValue(toData(document), [], { document, node: document.parsed.contents, line: 1 });
  });
}

function toData({ parsed }: YamlDocument): unknown {
  try {
    return mapOf(parsed.toJS({ maxAliasCount: MAX_ALIASES }));
  } catch {
    throw new Problem(
      'INVALID',
      'an alias (*NAME) has no anchor above it, cannot be merged, or is used too often',
    );
  }
}
