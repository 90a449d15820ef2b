// Reads a configuration in YAML, JSON or JSON5. No message quotes the text, which holds keys.

import { type MemberNode, parse as parseJson5, type ValueNode } from '@humanwhocodes/momoa';
import { isAlias, isMap, isNode, isScalar, isSeq } from 'yaml';
import { mapOf } from '../../core/common/plain-value.ts';
import { oddCharacterHint } from '../../runtime/odd-character.ts';
import { Problem } from '../../runtime/problem.ts';
import { toPlainText } from '../../runtime/text-file.ts';
import { errorsOf, findCause, readDocuments, type YamlDocument } from '../policy/yaml-document.ts';
import { MAX_DEPTH, type Place, SourceValue } from './source-value.ts';

/** As for LiteLLM, and not as for kubectl, a key beside `<<` always wins. */
const AS_TEXT = { schema: 'failsafe', customTags: [], merge: true };

const MAX_ALIASES = 10_000;

/** An object with a comment of JSON5 in or before it. YAML would take the comment for a part of the next key. */
const COMMENTED_OBJECT = /^\s*(?:\/[/*].*?\{|\{(?:.*?[\s,[{])?\/[/*])/s;

/** The documents of a text. Throws a Problem (INVALID). */
export function readSource(written: string): SourceValue[] {
  const text = toPlainText(written);
  const root = readJson5(text);
  if (root === undefined) return readDocuments(text, AS_TEXT).map(readYaml);
  return [new SourceValue(json5Data(root, text, 0), [], json5Place(root, 1))];
}

/** Undefined for a text that may be YAML, or several objects of JSON. */
function readJson5(text: string): ValueNode | undefined {
  try {
    return parseJson5(text, { mode: 'json5' }).body;
  } catch (error) {
    if (!COMMENTED_OBJECT.test(text)) return undefined;
    const { line = 1 } = mapOf(error);
    const hint = oddCharacterHint(text) || ': look for a missing comma, quote or bracket there or above';
    throw new Problem('INVALID', `line ${line} is not valid JSON5${hint}`);
  }
}

function json5Data(node: ValueNode, text: string, depth: number): unknown {
  if (depth > MAX_DEPTH) return undefined;
  if (node.type === 'String') return node.value;
  if (node.type === 'Array') return node.elements.map(({ value }) => json5Data(value, text, depth + 1));
  if (node.type !== 'Object') return text.slice(node.loc.start.offset, node.loc.end.offset);
  const fields = new Map<string, unknown>();
  for (const member of node.members) {
    if (fields.has(keyOf(member)))
      throw new Problem('INVALID', `line ${member.loc.start.line} repeats a key: keep one of the two`);
    fields.set(keyOf(member), json5Data(member.value, text, depth + 1));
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

function readYaml(document: YamlDocument): SourceValue {
  const slip = findCause(document);
  if (slip !== undefined) throw new Problem('INVALID', `line ${slip.line} has ${slip.description}`);
  const [error] = errorsOf(document);
  if (error !== undefined) {
    const cause = error.code.toLowerCase().replaceAll('_', ' ');
    const { line } = document.positionAt(error.pos[0]);
    const hint = oddCharacterHint(document.text);
    throw new Problem('INVALID', `line ${line} is not valid YAML or JSON (${cause})${hint}`);
  }
  return new SourceValue(yamlData(document), [], yamlPlace(document, document.parsed.contents, 1));
}

function yamlData({ parsed }: YamlDocument): unknown {
  try {
    return mapOf(parsed.toJS({ maxAliasCount: MAX_ALIASES }));
  } catch {
    throw new Problem(
      'INVALID',
      'an alias (*NAME) has no anchor above it, cannot be merged, or is used too often',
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
