// A YAML schema that matches kubectl's parsing. It accepts both YAML 1.1 and 1.2 numbers (0400 is 256), treats yes and
// no as booleans, and does not parse dates. kubectl uses go-yaml 2: https://github.com/yaml/go-yaml/blob/v2/resolve.go

import { Scalar, type ScalarTag, type Tags } from 'yaml';
import { mapTag, seqTag, stringifyString, stringTag, type ToJSContext, toJS } from 'yaml/util';
import { isMap } from '../../core/common/plain-value.ts';

/** Characters that go-yaml rejects or treats as line breaks. */
const NOT_PLAIN = /[\x7f-\x9f\u2028\u2029]/g;

const text: ScalarTag = {
  ...stringTag,
  stringify: (item, context, ...rest) => {
    const exact = item.clone() as Scalar;
    // In a folded scalar, a line of only spaces would gain a line break.
    if (exact.type === Scalar.BLOCK_FOLDED && /^[ \t]+$/m.test(String(exact.value)))
      exact.type = Scalar.BLOCK_LITERAL;
    const written = stringifyString(exact, { ...context, actualString: true }, ...rest);
    if (!written.startsWith('"')) return written;
    return written.replace(NOT_PLAIN, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`);
  },
};

/** A merge key whose value cannot be merged. */
export class MergeError extends Error {
  readonly key: Scalar;

  constructor(key: Scalar) {
    super('the value of << must be a map or a list of maps, such as *base');
    this.key = key;
  }
}

/** In go-yaml a merge overrides preceding keys, unlike in the YAML specification and the `yaml` library. */
export class MergeKey extends Scalar<symbol> {
  /** The keys that this merge overrode. Set when the document is converted to data. */
  replaced: readonly string[] = [];

  constructor() {
    super(Symbol('<<'));
  }

  override addToJSMap = (context: ToJSContext | undefined, map: object, value: unknown): void => {
    const sources: unknown[] = [toJS(value, '', context)].flat().reverse();
    if (!sources.every(isMap)) throw new MergeError(this);
    this.replaced = Object.keys(map).filter((key) => sources.some((source) => Object.hasOwn(source, key)));
    // Plain assignment of the key `__proto__` would set the prototype.
    for (const source of sources) Object.defineProperties(map, Object.getOwnPropertyDescriptors(source));
  };
}

const merge: ScalarTag = {
  tag: 'tag:yaml.org,2002:merge',
  default: 'key',
  test: /^<<$/,
  identify: (value) => typeof value === 'symbol',
  stringify: () => '<<',
  resolve: () => new MergeKey(),
};

/**
 * go-yaml ignores underscores in any scalar that starts with a digit or a sign. In these patterns, `~` matches any
 * number of underscores.
 */
const WHOLE = /^(?:[-+]~)?(?:0~[xX]~[\da-fA-F][\da-fA-F_]*|0~[bB]~[01][01_]*|0~[oO]~[0-7][0-7_]*|\d[\d_]*)$/;
const DECIMAL = /^(?:(?:[-+]~)?\d[\d_]*(?:\.[\d_]*)?|[-+]~\.~\d[\d_]*)(?:[eE]~(?:[-+]~)?\d[\d_]*)?$/;
const FRACTION = /^\.\d+(?:_\d+)*(?:[eE][-+]?\d+(?:_\d+)*)?$/;
const NOT_FINITE = /^(?:[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$/;

/** A number, boolean or null is written back exactly as it was spelled in the source. */
const TAGS: Tags = [
  ...[mapTag, seqTag, text, merge],
  toTag(
    'null',
    /^(?:~|null|Null|NULL)?$/,
    (value) => value === null,
    () => null,
  ),
  toTag(
    'bool',
    /^(?:[yYnN]|yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF)$/,
    (value) => typeof value === 'boolean',
    (text) => /^(?:y|t|on)/i.test(text),
  ),
  toTag('int', anyOf(WHOLE), (value) => typeof value === 'bigint' || Number.isInteger(value), toInteger),
  toTag('float', anyOf(DECIMAL, FRACTION, NOT_FINITE), (value) => typeof value === 'number', toFloat),
];

/** Options for the `yaml` library, used when editing documents that kubectl will read. */
export const KUBECTL_SCHEMA = { schema: 'kubectl', customTags: TAGS, merge: false };

function toTag(
  name: string,
  test: RegExp,
  identify: (value: unknown) => boolean,
  resolve: (text: string) => unknown,
): ScalarTag {
  const stringify = ({ source, value }: Scalar): string => source ?? String(value);
  return { tag: `tag:yaml.org,2002:${name}`, default: true, test, identify, resolve, stringify };
}

function anyOf(...forms: readonly RegExp[]): RegExp {
  return new RegExp(forms.map(({ source }) => source.replaceAll('~', '_*')).join('|'));
}

/** Returns a bigint if a number would lose precision. Beyond 64 bits only decimal literals are parsed as numbers. */
function toInteger(text: string): number | bigint | string {
  const digits = text.replaceAll(/^[-+]|_/g, '');
  const size = BigInt(digits.replace(/^0(?=[0-7]+$)/, '0o'));
  const isNegative = text.startsWith('-');
  if (size > (isNegative ? 2n ** 63n : 2n ** 64n - 1n)) return /^\d+$/.test(digits) ? toFloat(text) : text;
  const exact = isNegative ? -size : size;
  return Number.isSafeInteger(Number(exact)) ? Number(exact) : exact;
}

/** A number that is too large for a float remains a string. */
function toFloat(text: string): number | string {
  if (NOT_FINITE.test(text)) return Number(text.replace(/\.inf/i, 'Infinity'));
  const number = Number(text.replaceAll('_', ''));
  return Number.isFinite(number) ? number : text;
}
