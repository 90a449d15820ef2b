// Generates realistic, well-typed expressions, and calls for which they may be true or false.

import * as fc from 'fast-check';
import { CALL_KINDS, type Call, UNKNOWN, UNREADABLE_MODEL } from '../../../../core/call/call.ts';
import { createCall } from '../../sample-rules.ts';

type Gen = fc.GeneratorValue;
type Kind = 'bool' | 'int' | 'double' | 'text' | 'dyn' | 'list';
type Variable = { readonly name: string; readonly kind: 'text' | 'int' | 'dyn' };

/** The generator's context: the remaining depth and the variables in scope. */
type Place = { readonly depth: number; readonly variables: readonly Variable[] };

const TEXTS = ['""', '"a"', '"ab"', '"user-1"', '"b"', '"unknown"', "'aab'"];
const TEXT_ATTRIBUTES = [
  'kind',
  'namespace',
  'agent',
  'user',
  'session',
  'tool',
  'model',
  'upstream',
  'method',
  'path',
];
const ARGUMENTS = [
  'call.args.a',
  'call.args.b',
  'call.args["n"]',
  'call.args.list',
  'call.args.map.a',
  'call.args.none',
];
const PATHS = ['call.args', 'call.args.a', 'call.args.map', 'call.args.none'];
const ORDERS = ['<', '<=', '>', '>='];

/** The source of an expression of type bool. */
export function writeExpression(gen: Gen, depth: number): string {
  return write(gen, 'bool', { depth, variables: [] });
}

function pick<T>(gen: Gen, choices: readonly T[]): T {
  // The index is within bounds.
  return choices[gen(fc.nat, { max: choices.length - 1 })] as T;
}

function write(gen: Gen, kind: Kind, place: Place): string {
  const named = place.variables.filter((variable) => variable.kind === kind).map(({ name }) => name);
  if (named.length > 0 && gen(fc.nat, { max: 2 }) === 0) return pick(gen, named);
  if (place.depth <= 0) return writeLeaf(gen, kind);
  const below = { ...place, depth: place.depth - 1 };
  return `(${WRITERS[kind](gen, below)})`;
}

function writeLeaf(gen: Gen, kind: Kind): string {
  switch (kind) {
    case 'bool':
      return pick(gen, ['true', 'false', 'call.user == "ab"', 'has(call.args.a)', 'call.inputTokens > 2']);
    case 'int':
      return pick(gen, ['0', '1', '2', '7', 'call.inputTokens', 'call.maxOutputTokens']);
    case 'double':
      return pick(gen, ['0.0', '1.5', '2.0', 'double(call.args.n)']);
    case 'text':
      return gen(fc.boolean) ? pick(gen, TEXTS) : `call.${pick(gen, TEXT_ATTRIBUTES)}`;
    case 'dyn':
      return pick(gen, ARGUMENTS);
    case 'list':
      return pick(gen, ['["a", "b"]', '[1, 2, 7]', '[call.user, "ab"]', '["user-1"]']);
  }
}

type Writer = (gen: Gen, place: Place) => string;

const WRITERS: Readonly<Record<Kind, Writer>> = {
  bool: (gen, place) => pick(gen, BOOL_WRITERS)(gen, place),
  int: (gen, place) => {
    const form = gen(fc.nat, { max: 8 });
    if (form === 0) return `${write(gen, 'text', place)}.size()`;
    if (form === 1) return `size(${write(gen, gen(fc.boolean) ? 'list' : 'dyn', place)})`;
    if (form === 2) return `int(${write(gen, gen(fc.boolean) ? 'double' : 'dyn', place)})`;
    if (form === 3) return `-${write(gen, 'int', place)}`;
    return `${write(gen, 'int', place)} ${pick(gen, ['+', '-', '*', '/', '%'])} ${write(gen, 'int', place)}`;
  },
  double: (gen, place) => {
    if (gen(fc.nat, { max: 3 }) === 0) return `double(${write(gen, gen(fc.boolean) ? 'int' : 'dyn', place)})`;
    return `${write(gen, 'double', place)} ${pick(gen, ['+', '-', '*', '/'])} ${write(gen, 'double', place)}`;
  },
  text: (gen, place) => {
    if (gen(fc.nat, { max: 2 }) === 0) return `${write(gen, 'text', place)} + ${write(gen, 'text', place)}`;
    return `${write(gen, 'bool', place)} ? ${write(gen, 'text', place)} : ${write(gen, 'text', place)}`;
  },
  dyn: (gen, place) =>
    gen(fc.boolean)
      ? `${write(gen, 'dyn', place)}[${write(gen, gen(fc.boolean) ? 'int' : 'text', place)}]`
      : `${write(gen, 'dyn', place)}.${pick(gen, ['a', 'b', 'n'])}`,
  list: (gen, place) => {
    const macro = pick(gen, ['filter', 'map']);
    return writeWalk(gen, macro, place, macro === 'filter' ? 'bool' : 'text');
  },
};

const BOOL_WRITERS: readonly Writer[] = [
  (gen, place) => `${write(gen, 'bool', place)} ${pick(gen, ['&&', '||'])} ${write(gen, 'bool', place)}`,
  (gen, place) => `${write(gen, 'dyn', place)} ${pick(gen, ['&&', '||'])} ${write(gen, 'bool', place)}`,
  (gen, place) => `!${write(gen, 'bool', place)}`,
  (gen, place) =>
    `${write(gen, 'bool', place)} ? ${write(gen, 'bool', place)} : ${write(gen, 'bool', place)}`,
  (gen, place) => {
    const kind = pick(gen, ['int', 'double', 'text', 'dyn'] as const);
    const other = kind === 'dyn' ? pick(gen, ['int', 'double', 'text', 'dyn'] as const) : kind;
    const op = pick(gen, ['==', '!=', ...ORDERS]);
    return `${write(gen, kind, place)} ${op} ${write(gen, other, place)}`;
  },
  (gen, place) => {
    const test = pick(gen, ['startsWith', 'endsWith']);
    const kind = gen(fc.boolean) ? 'text' : 'dyn';
    return `${write(gen, kind, place)}.${test}(${write(gen, 'text', place)})`;
  },
  (gen, place) => `${write(gen, 'text', place)}.contains(${pick(gen, ['"a"', '"ab"', '"aab"', '"r-"'])})`,
  (gen, place) => `${write(gen, 'text', place)} in ["a", "ab", "user-1"]`,
  (gen, place) => `${write(gen, 'dyn', place)} in ["a", "ab", "user-1"]`,
  (gen, place) => `${write(gen, 'text', place)} in ${write(gen, 'dyn', place)}`,
  (gen) => `has(${pick(gen, PATHS)}.${pick(gen, ['a', 'b'])})`,
  (gen, place) => writeWalk(gen, pick(gen, ['all', 'exists', 'exists_one']), place, 'bool'),
];

function writeWalk(gen: Gen, macro: string, place: Place, body: Kind): string {
  const name = `x${place.variables.length}`;
  const range = gen(fc.boolean)
    ? { source: write(gen, 'dyn', place), kind: 'dyn' as const }
    : { source: '["a", "ab", call.user]', kind: 'text' as const };
  const inner = { ...place, variables: [...place.variables, { name, kind: range.kind }] };
  return `${range.source}.${macro}(${name}, ${write(gen, body, inner)})`;
}

const SHORT_TEXTS = ['', 'a', 'ab', 'aab', 'user-1', 'b'];

function jsonOf(texts: fc.Arbitrary<string>): fc.Arbitrary<unknown> {
  return fc.oneof(
    { weight: 3, arbitrary: texts },
    { weight: 2, arbitrary: fc.constantFrom<unknown>(0, 1, 2.5, -7, true, false, null) },
    { weight: 1, arbitrary: fc.array(texts, { maxLength: 40 }) },
    { weight: 1, arbitrary: fc.array(fc.integer({ min: -2, max: 3 }), { maxLength: 5 }) },
    { weight: 1, arbitrary: fc.array(fc.array(texts, { maxLength: 4 }), { maxLength: 4 }) },
    { weight: 1, arbitrary: fc.record({ a: texts, b: fc.boolean() }, { requiredKeys: [] }) },
  );
}

/** `ids` generates strings of at most 256 characters; `texts` generates paths and arguments. */
function callsOf(ids: fc.Arbitrary<string>, texts: fc.Arbitrary<string>): fc.Arbitrary<Call> {
  const json = jsonOf(texts);
  return fc
    .record({
      kind: fc.constantFrom(...CALL_KINDS),
      user: fc.oneof(ids, fc.constant(UNKNOWN)),
      tool: ids,
      model: fc.oneof(ids, fc.constantFrom(UNKNOWN, UNREADABLE_MODEL)),
      method: fc.constantFrom('', 'GET', 'ab'),
      path: texts.map((text) => text.slice(0, 8_192)),
      inputTokens: fc.constantFrom(0, 1, 7, 1_000_000_000),
      maxOutputTokens: fc.constantFrom(0, 2, 4_096),
      args: fc.option(fc.record({ a: json, b: json, n: json, list: json, map: json }, { requiredKeys: [] }), {
        nil: undefined,
      }),
    })
    .map((given) => createCall(given));
}

const longId = fc.constantFrom(...SHORT_TEXTS, `${'a'.repeat(250)}b`);

const longText = fc.constantFrom(8_000, 8_192, 9_000).map((length) => '/'.padEnd(length, 'a'));

/** Calls of any kind, some with missing fields, with strings up to the maximum length. */
export const calls = callsOf(
  longId,
  fc.oneof({ weight: 3, arbitrary: longId }, { weight: 1, arbitrary: longText }),
);
