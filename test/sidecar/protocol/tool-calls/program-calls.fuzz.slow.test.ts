// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are programs

import { inspect } from 'node:util';
import fc from 'fast-check';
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

it('finds all calls regardless of the code between them', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(other, call), { maxLength: 4 }), writer, (steps, write) => {
      const source = steps.map(
        ([before, { name, args }]) => `${before} await tools.${name}(${write(args)});`,
      );
      expect(callsOfProgram(source.join(''))).toEqual(steps.map(([, made]) => made));
    }),
  );
});

it('finds a call whatever follows it', () => {
  fc.assert(
    fc.property(text, (rest) => {
      expect(callsOfProgram(`tools.first(${rest}`)[0]?.name).toBe('first');
    }),
  );
});
