// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are programs

import { inspect } from 'node:util';
import { Script } from 'node:vm';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { callsOfProgram } from '../../../../sidecar/protocol/tool-calls/program-calls.ts';
import { ANY_CHARACTER } from '../../../any-character.ts';

const PIECES = ['tools', 'tools.a(', 'const a=', '${', '\\u{110000}', '\\x', ...'.,:;()[]{}"\'`/*\\\n a1-'];
const text = fc.string({
  unit: fc.oneof(fc.constantFrom(...PIECES), fc.string({ unit: ANY_CHARACTER, maxLength: 1 })),
  size: 'medium',
});

/** Statements that call no tool. */
const other = fc.constantFrom(
  "// don't call tools.no()\n",
  '/* ` tools.no() */',
  'text("tools.no()");',
  'out.split(/["/`]\\//);',
  'a = (b) / 2;',
  'a = "(" / b++ / 2;',
  'text(`${{ a: `"` }.a} tools.no()`);',
);
const key = fc.string().filter((name) => name !== '__proto__');
const value = fc.oneof(
  text,
  fc.integer(),
  fc.double({ min: 1e-9, noNaN: true, noDefaultInfinity: true }),
  fc.boolean(),
  fc.array(text),
);
const call = fc.record({
  name: fc.stringMatching(/^[a-z]\w{0,9}_$/),
  args: fc.dictionary(key, value, { noNullPrototype: true }),
});
const writer = fc.constantFrom(JSON.stringify, (args: unknown) =>
  inspect(args, { breakLength: Number.POSITIVE_INFINITY }),
);

it('finds all calls regardless of the code between them', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(other, call), { maxLength: 4 }), writer, (steps, write) => {
      const source = steps.map(
        ([before, { name, args }]) => `${before} await tools.${name}(${write(args)});`,
      );
      expect(callsOfProgram(source.join('')).calls).toEqual(steps.map(([, made]) => made));
    }),
  );
});

it('finds a call whatever follows it', async () => {
  await fc.assert(
    fc.property(text, (rest) => {
      expect(callsOfProgram(`tools.first(${rest}`).calls[0]?.name).toBe('first');
    }),
  );
});

/** In these forms, `S` is a statement, `E` is an expression, and a space may be a line break. */
const STATEMENTS = [
  'E;',
  'E\n',
  '{ S S }',
  'var v = E , w = E\n',
  'if ( E ) S',
  'if ( ! E ) S else S',
  'for ( const x of [ E , 2 ] ) S',
  'for ( let i = 0 ; E , i < 2 ; i++ ) S',
  'while ( again ( E ) ) S',
  'do S while ( again ( E ) )\n',
  'try { S } finally { S }',
  'try { throw(1) } catch ( e ) { S }',
  '{ function f ( a = E ) { S } twice ( f ) }',
  '{ const f = x => E\n twice ( f ) }',
  '{ class C { a = E\n b = E } new C ; new C }',
  'switch ( 1 ) { case 1 : S }',
];
const EXPRESSIONS = [
  'E + E',
  '( E , E )',
  '0 ? E : E',
  'typeof E',
  '`${ E } ${ E }`',
  '[ E , /[)]/ ]',
  'E in { a : E }',
  'twice ( x => E , E )',
  'twice ( function ( ) { S } )',
  'twice ( { m ( ) { S } } . m )',
  '( ( ) => { S } ) ( )',
  'twice ( ( ) => ( ( ) => E ) ( ) )',
  'twice ( T )',
];

function formsOf(part: string, depth: number): readonly string[] {
  if (part === 'S') return depth > 2 ? ['E;', 'E\n'] : STATEMENTS;
  return depth > 2 ? ['T()'] : EXPRESSIONS.flatMap((form) => ['T()', form]);
}

/** Builds a program in which each tool is named once. It may be invalid. */
function toProgram(choices: number[]): string {
  let tools = 0;
  const pick = (forms: readonly string[]) => forms[(choices.pop() ?? 0) % forms.length] ?? '';
  const expand = (form: string, depth: number): string =>
    form.replaceAll(/[SET]| (?!=>)/g, (part) => {
      if (part === ' ') return pick([' ', ' ', '\n']);
      if (part === 'T') return `tools.t${tools++}`;
      return expand(pick(formsOf(part, depth)), depth + 1);
    });
  return expand('S S', 0);
}

/** Runs a program until it ends or fails, and returns the tools that it called more than once. */
function runForRepeats(source: string): ReadonlySet<unknown> {
  const called: unknown[] = [];
  let rounds = 0;
  try {
    new Script(source).runInNewContext({
      tools: new Proxy({}, { get: (_, name) => () => called.push(name) }),
      twice: (run: () => unknown) => [run(), run()],
      again: () => ++rounds % 3 > 0 && rounds < 50,
    });
  } catch {
    // The calls before a failure count too.
  }
  return new Set(called.filter((name, at) => called.indexOf(name) < at));
}

it('marks every call that repeats when the program is run', async () => {
  let repeats = 0;
  const programs = fc.array(fc.noBias(fc.nat()), { minLength: 300, maxLength: 300 }).map(toProgram);
  await fc.assert(
    fc.property(programs, (source) => {
      const repeated = runForRepeats(source);
      const marked = callsOfProgram(source).calls.flatMap(({ name, mayRepeat }) => (mayRepeat ? name : []));
      expect(marked).toEqual(expect.arrayContaining([...repeated]));
      repeats += repeated.size;
    }),
  );
  expect(repeats).toBeGreaterThan(0);
});
