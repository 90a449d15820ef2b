// A YAML schema that parses as kubectl does: numbers of YAML 1.1 and 1.2 (0400 is 256), yes and no as booleans, and no
// dates. kubectl uses go-yaml 2: https://github.com/yaml/go-yaml/blob/v2/resolve.go

import { Scalar, type ScalarTag, type Tags } from 'yaml';
import { mapTag, seqTag, stringifyString, stringTag } from 'yaml/util';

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

/** A number, boolean or null is written back exactly as it was spelled in the source. */
const TAGS: Tags = [
  ...[mapTag, seqTag, text],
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
  toTag(
    'int',
    /^[-+]?(?:0[xX]_*[\da-fA-F][\da-fA-F_]*|0[bB]_*[01][01_]*|0[oO]_*[0-7][0-7_]*|\d[\d_]*)$/,
    (value) => typeof value === 'bigint' || Number.isInteger(value),
    toWholeNumber,
  ),
  toTag(
    'float',
    /^[-+]?(?:(?:\d[\d_]*(?:\.[\d_]*)?|\.\d[\d_]*)(?:[eE][-+]?\d[\d_]*)?|\.(?:inf|Inf|INF|nan|NaN|NAN))$/,
    (value) => typeof value === 'number',
    (text) => Number(text.replaceAll('_', '')),
  ),
];

/** Options of `yaml` for documents that are read, changed and written for kubectl. */
export const KUBECTL_SCHEMA = { schema: 'kubectl', customTags: TAGS, merge: true };

function toTag(
  name: string,
  test: RegExp,
  identify: (value: unknown) => boolean,
  resolve: (text: string) => unknown,
): ScalarTag {
  const stringify = ({ source, value }: Scalar): string => source ?? String(value);
  return { tag: `tag:yaml.org,2002:${name}`, default: true, test, identify, resolve, stringify };
}

/** Returns a bigint if a number would lose precision. */
function toWholeNumber(text: string): number | bigint {
  const digits = text.replaceAll(/^[-+]|_/g, '').replace(/^0(?=[0-7]+$)/, '0o');
  const exact = BigInt(digits) * (text.startsWith('-') ? -1n : 1n);
  const number = Number(exact);
  return Number.isSafeInteger(number) ? number : exact;
}
