// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are programs

import { expect, it } from 'vitest';
import { callsOfProgram } from '../../../../sidecar/protocol/tool-calls/program-calls.ts';

it.each([
  [
    'text(await tools.run({ cmd: "rm a", wait: 10_000, tty: false, }))',
    { cmd: 'rm a', wait: 10_000, tty: false },
  ],
  ["tools['run']({ 'cmd': `rm a` })", { cmd: 'rm a' }],
  ['tools /* which? */ ?.run()', {}],
  ['[...tools.run("a\\nb")]', { input: 'a\nb' }],
  ['tools.run("\\x72\\u006d\\u{20}\\\n\\a")', { input: 'rm a' }],
  ['const patch = `*** Begin Patch`\ntext(await tools.run(patch))', { input: '*** Begin Patch' }],
  ['const cmd = "ls"; tools.run({ cmd })', { cmd: 'ls' }],
  ['const cmd = "ls"; tools.run({ cmd: cmd })', { cmd: 'ls' }],
  ['text(`it is ${await tools.run({ a: [-1.5, null] })}, says tools.md`)', { a: [-1.5, null] }],
])('reads the literal arguments of %j', (source, args) => {
  expect(callsOfProgram(source)).toEqual([{ name: 'run', args }]);
});

it.each([
  'tools.run({ cmd: "r" + "m a" })',
  'tools.run({ cmd: `${verb} a` })',
  'tools.run({ cmd: "ls", ...other })',
  'tools.run({ cmd: "ls", [key]: "rm a" })',
  'tools.run({ cmd: "ls" } && other)',
  'tools.run({ cmd: "ls"',
  'commands.map(tools.run)',
  'const cmd = "ls" + more; tools.run({ cmd })',
  'const cmd = "ls"; ["rm a"].map((cmd) => tools.run({ cmd }))',
])('finds the call in %j, and does not guess its arguments', (source) => {
  expect(callsOfProgram(source)).toEqual([{ name: 'run', args: undefined }]);
});

it("finds a call nested in another call's arguments", () => {
  expect(callsOfProgram('tools.a(await tools.b())').map(({ name }) => name)).toEqual(['a', 'b']);
});

it('does not detect a tool whose name is computed', () => {
  expect(callsOfProgram('tools[name]({})')).toEqual([]);
});

it.each([
  '[',
  '{a:',
  '`${',
  '/*',
  '"\\',
  '(/[',
  'tools[',
])('parses 100,000 repetitions of %s without a stack overflow', (piece) => {
  expect(callsOfProgram(`tools.run(${piece.repeat(100_000)}`)).toEqual([{ name: 'run', args: undefined }]);
});
