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
  expect(callsOfProgram(source).calls).toEqual([{ name: 'run', args }]);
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
  expect(callsOfProgram(source).calls).toMatchObject([{ name: 'run', args: undefined }]);
});

it("finds a call nested in another call's arguments", () => {
  expect(callsOfProgram('tools.a(await tools.b())').calls.map(({ name }) => name)).toEqual(['a', 'b']);
});

it.each([
  ['tools[name]({})', true],
  ['const { run } = tools; run(); run()', true],
  ['const all = tools; all.run()', true],
  ['for (const run of Object.values(tools)) run()', true],
  ['eval("tools.run()")', true],
  ['{ const tools = 1 } tools[name]()', true],
  ['const name = "run"; tools[name]()', false],
  ['text(Object.keys(tools)); text("run" in tools)', false],
  ['const found = await tools.tool_search({}); text({ tools: found.tools })', false],
  ['const tools = ALL_TOOLS.filter(({ name }) => /mail/.test(name)); text(tools)', false],
])('whether %j may call a tool without naming it: %s', (source, hasUnnamed) => {
  expect(callsOfProgram(source).hasUnnamed).toBe(hasUnnamed);
});

it.each([
  'for (const a of await tools.once()) { await tools.many() } await tools.once()',
  'for await (const a of b)\n await tools.many()\nawait tools.once()',
  'for (let a = "b" in c; tools.many(); tools.many()); tools.once()',
  'for (const a of b) for (const c of tools.many()) text(c); tools.once()',
  'while (await tools.many()) if (a) text(1); else tools.many(); tools.once()',
  'do { tools.many() } while (tools.many()); tools.once()',
  'await Promise.all([...a.map((b) => tools.many(b)), tools.once()])',
  'const a = b =>\n b +\n tools.many()\ntools.once()',
  'const a = (b = tools.many()) => `${1}, ${tools.many()}`, c = tools.once()',
  'async function a() { tools.many(); a() } tools.once()',
  'const a = { get b() { return tools.many() }, for: tools.once() }',
  'class A { b = tools.many() } tools.once()',
  'const a = tools.many, b = tools.many.bind(null); list.map(tools.many); typeof tools.once',
  'await (async () => { tools.once() })(); retry(() => tools.many())()',
  'try { if (a) { tools.once() } else tools.once() } catch (error) { tools.once() }',
  'text("for ("); /* while */ a.do(tools.once()); switch (a) { case 1: tools.once() }',
  'tools.many(); }',
])('finds the calls that may repeat in %j', (source) => {
  const found = callsOfProgram(source).calls.map(({ mayRepeat }) => (mayRepeat ? 'many' : 'once'));
  expect(found).toEqual(source.match(/once|many/g));
});

it.each(['[', '{a:', '`${', '/*', '"\\', '(/[', 'tools['])(
  'parses 100,000 repetitions of %s without a stack overflow',
  (piece) => {
    expect(callsOfProgram(`tools.run(${piece.repeat(100_000)}`).calls).toMatchObject([
      { name: 'run', args: undefined },
    ]);
  },
);

it.each([
  ['const n = 1.\ntools.send({})', ['send']],
  ['self.tools.send({})', ['send']],
  ['const tools = ALL_TOOLS.filter(f); text(tools.length)', []],
])('tells the global tools from other names in %j', (source, names) => {
  expect(callsOfProgram(source).calls.map(({ name }) => name)).toEqual(names);
});
