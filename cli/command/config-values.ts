// Finds the offset of each value in a configuration file, so that a value can be replaced without changing the rest of
// the file. Supports TOML and JSON with comments.

import { parse, type ValueNode } from '@humanwhocodes/momoa';
import { type AST, getStaticTOMLValue, parseTOML } from 'toml-eslint-parser';
import { mapOf } from '../../core/common/plain-value.ts';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { toPlainLines } from '../../lib/runtime/text-file.ts';

export type ConfigFormat = 'json' | 'toml';

export type ConfigValue = {
  /** The keys and list indexes from the root to this value. */
  readonly path: readonly string[];
  /** Offsets in the text: the start of the key (or of the value, in a list), the start of the value, and its end. */
  readonly keyStart: number;
  readonly start: number;
  readonly end: number;
  /** Whether the value is inside braces or brackets, and not on a line of a TOML table. */
  readonly isInline: boolean;
  /** The content of a string; undefined for other values. */
  readonly text: string | undefined;
};

type ValuePlace = Pick<ConfigValue, 'path' | 'keyStart' | 'isInline'>;

/**
 * Parses all values, innermost first.
 *
 * @throws Problem (INVALID) on a syntax error. The message names the line but does not quote it, because these files
 * contain API keys.
 */
export function readConfigValues(text: string, format: ConfigFormat): readonly ConfigValue[] {
  // The parsers reject byte order marks, other Unicode spaces and bare CRs. These replacements keep every offset.
  const plain = text.replace(/\r(?!\n)/g, '\n').replace(/[^\S \t\r\n]/g, ' ');
  try {
    return format === 'json'
      ? jsonValues(parse(plain, { mode: 'jsonc', allowTrailingCommas: true }).body, [])
      : parseTOML(plain).body[0].body.flatMap((entry) => tomlEntryValues(entry, []));
  } catch (error) {
    if (error instanceof RangeError)
      throw new Problem('INVALID', 'the file has a value that is too large or nested too deeply');
    const { lineNumber = 1, line = lineNumber, message } = mapOf(error);
    // Only the JSON parser's messages quote the input.
    const cause =
      format === 'json'
        ? 'check for a missing comma, quote or bracket on or before that line'
        : String(message).toLowerCase();
    throw new Problem(
      'INVALID',
      `line ${line} is not valid ${format.toUpperCase()}: ${cause}${oddCharacterHint(toPlainLines(text))}`,
    );
  }
}

function jsonValues(
  node: ValueNode,
  path: readonly string[],
  keyStart = node.loc.start.offset,
): ConfigValue[] {
  const members = node.type === 'Object' ? node.members : [];
  const elements = node.type === 'Array' ? node.elements : [];
  const text = node.type === 'String' ? node.value : undefined;
  return [
    ...members.flatMap(({ name, value, loc }) =>
      jsonValues(value, [...path, name.type === 'String' ? name.value : name.name], loc.start.offset),
    ),
    ...elements.flatMap(({ value }, at) => jsonValues(value, [...path, String(at)])),
    { path, keyStart, start: node.loc.start.offset, end: node.loc.end.offset, isInline: true, text },
  ];
}

function tomlEntryValues(entry: AST.TOMLKeyValue | AST.TOMLTable, table: readonly string[]): ConfigValue[] {
  if (entry.type === 'TOMLTable')
    return entry.body.flatMap((each) => tomlEntryValues(each, entry.resolvedKey.map(String)));
  const path = [...table, ...getStaticTOMLValue(entry.key)];
  return tomlValues(entry.value, {
    path,
    keyStart: entry.range[0],
    isInline: entry.parent.type === 'TOMLInlineTable',
  });
}

function tomlValues(node: AST.TOMLContentNode, place: ValuePlace): ConfigValue[] {
  const entries = node.type === 'TOMLInlineTable' ? node.body : [];
  const elements = node.type === 'TOMLArray' ? node.elements : [];
  const text = node.type === 'TOMLValue' && node.kind === 'string' ? node.value : undefined;
  return [
    ...entries.flatMap((entry) => tomlEntryValues(entry, place.path)),
    ...elements.flatMap((each, at) =>
      tomlValues(each, { path: [...place.path, String(at)], keyStart: each.range[0], isInline: true }),
    ),
    { ...place, start: node.range[0], end: node.range[1], text },
  ];
}
