// Reads a configuration in YAML, JSON or JSON5. Errors never quote the input, because it contains API keys.

import { type MemberNode, parse as parseJson5, type ValueNode } from '@humanwhocodes/momoa';
import { isAlias, isMap, isNode, isScalar, isSeq } from 'yaml';
import { mapOf } from '../../core/common/plain-value.ts';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { toPlainText } from '../../lib/runtime/text-file.ts';
import { errorsOf, findCause, readDocuments, type YamlDocument } from '../policy/yaml-document.ts';
import { MAX_DEPTH, type Place, SourceValue } from './source-value.ts';

/** An explicit key always overrides one merged with `<<`. This matches LiteLLM but differs from kubectl. */
const AS_TEXT = { schema: 'failsafe', customTags: [], merge: true };

const MAX_ALIASES = 10_000;

/** Matches an object that contains or follows a JSON5 comment. YAML would parse the comment as part of the next key. */
const COMMENTED_OBJECT = /^\s*(?:\/[/*].*?\{|\{(?:.*?[\s,[{])?\/[/*])/s;

/** Converts a line of the text to the line of the file that contains the text. */
type ToLine = (line: number) => number;

/** Parses the input into documents. Throws a Problem (INVALID). */
export function readSource(written: string, toLine: ToLine = (line) => line): SourceValue[] {
  const text = toPlainText(written);
  const root = readJson5(text, toLine);
  if (root === undefined) return readDocuments(text, AS_TEXT).map((document) => readYaml(document, toLine));
  return [new SourceValue(json5Data(root, { text, toLine }, 0), [], inFile(json5Place(root, 1), toLine))];
}

function inFile({ line, placeOf }: Place, toLine: ToLine): Place {
  return { line: toLine(line), placeOf: (key) => inFile(placeOf(key), toLine) };
}

/** Parses JSON5. Returns undefined if the input may instead be YAML or a sequence of JSON objects. */
function readJson5(text: string, toLine: ToLine): ValueNode | undefined {
  try {
    return parseJson5(text, { mode: 'json5' }).body;
  } catch (error) {
    if (!COMMENTED_OBJECT.test(text)) return undefined;
    const { line = 1 } = mapOf(error);
    const hint =
      oddCharacterHint(text) || ': check for a missing comma, quote or bracket on or before that line';
    throw new Problem('INVALID', `line ${toLine(Number(line))} is not valid JSON5${hint}`);
  }
}

function json5Data(
  node: ValueNode,
  source: { readonly text: string; readonly toLine: ToLine },
  depth: number,
): unknown {
  if (depth > MAX_DEPTH) return undefined;
  if (node.type === 'String') return node.value;
  if (node.type === 'Array') return node.elements.map(({ value }) => json5Data(value, source, depth + 1));
  if (node.type !== 'Object') return source.text.slice(node.loc.start.offset, node.loc.end.offset);
  const fields = new Map<string, unknown>();
  for (const member of node.members) {
    if (fields.has(keyOf(member)))
      throw new Problem(
        'INVALID',
        `line ${source.toLine(member.loc.start.line)} has a duplicate key: remove one of the two`,
      );
    fields.set(keyOf(member), json5Data(member.value, source, depth + 1));
  }
  return Object.fromEntries(fields);
}

function keyOf({ name }: MemberNode): string {
  return name.type === 'String' ? name.value : name.name;
}

function json5Place(node: ValueNode, line: number): Place {
  const placeOf = (key: string | number): Place => {
    const member = node.type === 'Object' ? node.members.find((each) => keyOf(each) === key) : undefined;
    const child = node.type === 'Array' ? node.elements[Number(key)] : member;
    return child === undefined ? { line, placeOf } : json5Place(child.value, child.loc.start.line);
  };
  return { line, placeOf };
}

function readYaml(document: YamlDocument, toLine: ToLine): SourceValue {
  const slip = findCause(document);
  if (slip !== undefined) throw new Problem('INVALID', `line ${toLine(slip.line)} has ${slip.description}`);
  const [error] = errorsOf(document);
  if (error !== undefined) {
    const cause = error.code.toLowerCase().replaceAll('_', ' ');
    const { line } = document.positionAt(error.pos[0]);
    const hint = oddCharacterHint(document.text);
    throw new Problem('INVALID', `line ${toLine(line)} is not valid YAML or JSON (${cause})${hint}`);
  }
  return new SourceValue(
    yamlData(document),
    [],
    inFile(yamlPlace(document, document.parsed.contents, 1), toLine),
  );
}

function yamlData({ parsed }: YamlDocument): unknown {
  try {
    return mapOf(parsed.toJS({ maxAliasCount: MAX_ALIASES }));
  } catch {
    throw new Problem(
      'INVALID',
      'an alias (*NAME) has no preceding anchor, cannot be merged, or is used too often',
    );
  }
}

function yamlPlace(document: YamlDocument, written: unknown, line: number): Place {
  const placeOf = (key: string | number): Place => {
    const node = isAlias(written) ? written.resolve(document.parsed) : written;
    const pair = isMap(node)
      ? node.items.find((item) => isScalar(item.key) && item.key.value === key)
      : undefined;
    const item = isSeq(node) ? node.items[Number(key)] : undefined;
    const start = pair?.key ?? item;
    const at = isNode(start) ? start.range?.[0] : undefined;
    return yamlPlace(document, pair?.value ?? item, at === undefined ? line : document.positionAt(at).line);
  };
  return { line, placeOf };
}
