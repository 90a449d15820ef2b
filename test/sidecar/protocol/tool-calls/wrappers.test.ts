import { expect, it } from 'vitest';
import { unwrap } from '../../../../sidecar/protocol/tool-calls/wrappers.ts';

const FILE = { path: 'a.txt' };
const WRITE = [{ names: ['write'], args: FILE }];

it.each([
  [{ id: 'write', args: FILE }, WRITE],
  [{ id: ' openclaw:core:write ', input: FILE }, WRITE],
  [{ id: null, toolId: 'write', name: 'read', args: FILE }, WRITE],
  [{ id: 'write', args: {}, ...FILE }, WRITE],
  [{ name: 'write', 'args.path': 'a.txt' }, WRITE],
  [{ args: { id: 'write', args: FILE } }, WRITE],
  [{ id: 'write', args: '{"path":"a.txt"}' }, [{ names: ['write'], args: undefined }]],
  [{ id: 'mcp:crm:crm__drop' }, [{ names: ['drop', 'mcp__crm__drop', 'crm__drop'], args: {} }]],
  [
    { id: '7', name: 'write' },
    [
      { names: ['7'], args: { name: 'write' } },
      { names: ['write'], args: { id: '7' } },
    ],
  ],
  [undefined, undefined],
])("unwraps OpenClaw's tool_call with %j to %j", (args, inner) => {
  expect(unwrap({ names: ['tool_call'], args }).inner).toEqual(inner);
});

it('other tools are not treated as wrappers, regardless of their arguments', () => {
  expect(unwrap({ names: ['cron'], args: { id: 'write' } }).inner).toEqual([]);
  expect(unwrap({ names: ['exec'], args: { command: 'tools.write()' } }).inner).toEqual([]);
});

const DIRECT = { session: 's', isInCodeMode: false };
const IN_CODE_MODE = { session: 's', isInCodeMode: true };
const A = '{ path: "a.txt" }';

const callsOf = (args: Record<string, unknown>) =>
  unwrap({ names: ['exec'], args }, IN_CODE_MODE).inner?.map(({ names, args }) => [names[0], args]);

it.each([
  [`return await write(${A})`, [['write', FILE]]],
  [`const { content } = await read(${A}); text(content.replace(/a/gi, 0x1f));`, [['read', FILE]]],
  [`if (await write(${A})) { json(1) }`, [['write', FILE]]],
  ['for (const path of ["a"]) await write({ path })', [['write', undefined]]],
  ['const save = write; await save({})', [['write', undefined]]],
  ['await Promise.all([1].map(write))', [['write', undefined]]],
  [`async function save({ a }, b) { return write(${A}) } await save({}, 1)`, [['write', FILE]]],
  [`await MCP.myFiles.deleteFile(${A})`, [['delete_file', FILE]]],
  ['await agents.run("go")', [['sessions_spawn', undefined]]],
  ['await new Promise((done) => setTimeout(done, 1)); const o = { write: "write()" }; o.write()', []],
  ['const hits = await catalog.search("write"); return hits.map((hit) => hit.callableName)', []],
  ['const [tool] = await catalog.search("write"); return await tool({})', undefined],
  ['return (await catalog.search("write"))[0]({})', undefined],
  ['await globalThis["wr" + "ite"]({})', undefined],
  ['await MCP.files[name]({})', undefined],
  [`const o = { write() {} }; await write(${A})`, [['write', FILE]]],
  ['const [tool] = await catalog.search("write"); [{}, {}].map(tool)', undefined],
  ['function save(put = write) { put({}) }', [['write', undefined]]],
  ['await this.write({})', undefined],
])("in OpenClaw's code mode, unwraps `%s` to %j", (code, calls) => {
  expect(callsOf({ code })).toEqual(calls);
  expect(callsOf({ code: ' ', command: code })).toEqual(calls);
});

it('a tool called in code mode is matched by all of its usual names', () => {
  const code = 'llm_task(); MCP.myFiles.deleteFile()';
  const [plugin, mcp] = unwrap({ names: ['exec'], args: { code } }, IN_CODE_MODE).inner ?? [];
  expect(plugin?.names).toContain('llm-task');
  expect(mcp?.names).toEqual(expect.arrayContaining(['delete-file', 'mcp__my-files__delete_file']));
});

it("exec is not parsed as a program outside OpenClaw's code mode, or for other agents", () => {
  const shell = { names: ['exec'], args: { command: 'f() { write; }', code: '' } };
  expect(unwrap(shell, DIRECT)).toMatchObject({ outer: [shell], inner: [] });
  expect(unwrap({ names: ['exec'], args: { code: 'write(1)' } }).inner).toEqual([]);
});

it.each([
  [`await openclaw.tools.search("a"); await openclaw.tools.call("openclaw:core:write", ${A})`, WRITE],
  ['await openclaw.tools.call("write", { path })', [{ names: ['write'], args: undefined }]],
  ['await openclaw.tools.call("wr" + "ite", {})', undefined],
  ['await openclaw.tools.call(hits[0].id, {})', undefined],
  [`while (1) await openclaw.tools.call("write", ${A})`, [{ ...WRITE[0], mayRepeat: true }]],
  ['const { call } = openclaw.tools', undefined],
])('unwraps tool_search_code with `%s` to %j', (code, inner) => {
  expect(unwrap({ names: ['tool_search_code'], args: { code } }).inner).toEqual(inner);
});

it.each([
  ['Bash', 'exec'],
  ['cron', 'automations'],
  ['functions.write:0', 'write'],
  ['tools/write', 'write'],
  ['functions_write_3', 'write'],
  ['write" path="a', 'write'],
  ['files__delete_file', 'delete_file'],
])('only OpenClaw treats %s as an alias of %s', (written, name) => {
  const call = { names: [written], args: {} };
  expect(unwrap(call, DIRECT).outer[0]?.names).toContain(name);
  expect(unwrap(call).outer[0]?.names).toEqual([written]);
});

it.each(['(', 'a.', '({a:', '(a)=>', 'MCP[', 'const [a,'])(
  'parses a program of 10,000 repetitions of `%s` without throwing',
  (piece) => {
    expect(() => callsOf({ code: piece.repeat(10_000) })).not.toThrow();
  },
);
