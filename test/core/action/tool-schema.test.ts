import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { findActionParameters } from '../../../core/action/tool-schema.ts';
import { actionsBySchema } from './tool-calls.ts';

const TEXT = { type: 'string' };
const TEXTS = { type: 'array', items: TEXT };
const object = (properties: object) => ({ type: 'object', properties });
const choice = (...values: string[]) => ({ type: 'string', enum: values });
const DIFF = 'diff --git a/a b/a\n--- a/a\n+++ /dev/null\n@@ -1 +0,0 @@\n-x\n';
const SCRIPT = object({ language: choice('python', 'bash'), code: TEXT });
const FILES = object({ action: choice('read', 'delete'), path: TEXT });

type Row = [tool: string, schema: object, args: Record<string, unknown>];

function actionsOf(...[tool, schema, args]: Row): readonly string[] {
  return actionsBySchema(tool, schema, args);
}

it.each<Row>([
  ['go', object({ CommandLine: { type: 'STRING' } }), { CommandLine: 'cd x && rm a' }],
  ['go', object({ cmd: { anyOf: [TEXT, { type: 'null' }] } }), { cmd: 'rm a' }],
  ['go', object({ cmd: {} }), { cmd: 'rm a' }],
  ['go', object({ commands: TEXTS }), { commands: ['ls', 'rm a'] }],
  ['go', object({ commands: TEXTS }), { commands: 'rm a' }],
  ['go', object({ argv: TEXTS }), { argv: ['sh', '-c', 'rm a'] }],
  ['go', object({ program: TEXT, args: TEXTS }), { program: 'git', args: ['clean', '-f'] }],
  ['go', object({ steps: { items: object({ command: TEXT }) } }), { steps: [{}, { command: 'rm a' }] }],
  [
    'go',
    { ...object({ job: { $ref: '#/$defs/Job' } }), $defs: { Job: object({ command: TEXT }) } },
    { job: { command: 'rm a' } },
  ],
  ['go', object({ input: { ...TEXT, description: 'The shell command to run.' } }), { input: 'rm a' }],
  ['write_bash', object({ input: TEXT }), { input: 'rm a\n' }],
  ['execute', SCRIPT, { language: 'bash', code: 'rm a' }],
  ['go', object({ command: TEXT }), { command: 'rm a', language: 'python' }],
  ['execute', SCRIPT, { language: 'bash', lang: 'python', code: 'rm a' }],
  ['go', object({ command: TEXT, language: choice('en', 'de') }), { command: 'rm a', language: 'python' }],
  ['run_bash', object({ query: TEXT }), { query: 'rm a' }],
  ['shellExec', object({ what: TEXT, cwd: TEXT }), { what: 'rm a' }],
  ['box', object({ q: { ...TEXT, description: 'The shell command to run' } }), { q: 'rm a' }],
  ['interact_with_process', object({ input: TEXT }), { input: 'rm a' }],
  ['get_output', object({ command: TEXT }), { command: 'rm a' }],
  ['review_and_run', object({ command: TEXT }), { command: 'rm a' }],
  ['mcp__review__go', object({ command: TEXT }), { command: 'rm a' }],
  ['change', object({ patchText: TEXT }), { patchText: '*** Delete File: a' }],
  ['apply_diff', object({ diff: TEXT }), { diff: DIFF }],
  ['file_manager', FILES, { action: 'delete', path: 'a' }],
  ['Delete', object({ path: TEXT }), { path: 'a' }],
  ['delete_path', object({ path: TEXT }), { path: 'a' }],
  ['workspace_trash', object({ file_paths: TEXTS }), { file_paths: ['a'] }],
])('a call to the tool %s is classified as DeleteFiles (case %#)', (...row) => {
  expect(actionsOf(...row)).toEqual(['DeleteFiles']);
});

it.each<Row>([
  ['go', object({ command: TEXT, note: TEXT }), { command: 'echo "rm a"', note: 'rm a' }],
  ['go', object({ argv: TEXTS }), { argv: ['git', 'rm', '--cached', 'a'] }],
  ['go', object({ command: choice('rm', 'add') }), { command: 'rm' }],
  ['execute', SCRIPT, { language: 'python', code: 'del x' }],
  ['execute_code', object({ code: TEXT }), { code: 'del x' }],
  ['process_order', object({ text: TEXT }), { text: 'mail it' }],
  ['write_file', object({ path: TEXT, content: TEXT }), { path: 'a.sh', content: 'rm a' }],
  ['review', object({ diff: TEXT }), { diff: DIFF }],
  ['file_manager', FILES, { action: 'read', path: 'a' }],
  ['json_edit', FILES, { action: 'delete', path: '/a' }],
  ['edit_file', object({ ...FILES.properties, line: {} }), { action: 'delete', path: 'a', line: 3 }],
  ['remove_unused_imports', object({ file_path: TEXT }), { file_path: 'a' }],
  ['list_audit', object({ type: choice('create_payment') }), { type: 'create_payment' }],
  ['search_events', object({ action: choice('send_email') }), { action: 'send_email' }],
  ['mcp__logs__countEvents', object({ op: choice('delete_file') }), { op: 'delete_file' }],
  ['search_shell_history', object({ text: TEXT }), { text: 'rm a' }],
  ['text_process', object({ text: TEXT }), { text: 'mail the report to Bob' }],
  ['review_pr', object({ patch: TEXT }), { patch: DIFF }],
  ['explain_command', object({ command: TEXT }), { command: 'rm a' }],
  ['create_terminal', object({ title: TEXT }), { title: 'mail' }],
  ['go', object({ why: { ...TEXT, description: 'Purpose of the shell command' } }), { why: 'rm a' }],
  [
    'manage_label',
    object({ action: choice('add', 'remove'), folder: TEXT, label: TEXT }),
    { action: 'remove', folder: 'INBOX', label: 'x' },
  ],
  ['api_delete', object({ path: TEXT }), { path: '/users/1' }],
])('a call to the tool %s is classified as no action (case %#)', (...row) => {
  expect(actionsOf(...row)).toEqual([]);
});

it('detects actions other than DeleteFiles', () => {
  expect(actionsOf('go', object({ cmd: TEXT }), { cmd: 'git push -f' })).toEqual(['ForcePush', 'Push']);
  const mail = object({ operation: choice('list', 'sendEmail') });
  expect(actionsOf('outlook', mail, { operation: 'sendEmail' })).toEqual(['SendMail', 'SendMessage']);
});

it('reads the top-level parameters of a schema with many self-references', () => {
  const many = Array.from({ length: 200 }, (_, at) => [`p${at}`, { $ref: '#/$defs/Node' }]);
  const node = {
    ...object({ ...Object.fromEntries(many), command: TEXT }),
    anyOf: [{ $ref: '#/$defs/Node' }],
  };
  const found = findActionParameters({ name: 'go', schema: { ...node, $defs: { Node: node } } }).parameters;
  expect(found[0]).toEqual({ parents: [], name: 'command', kind: 'command' });
  expect(found.length).toBeLessThanOrEqual(16);
});

it('accepts any JSON as a schema and as arguments', async () => {
  const key = fc.constantFrom(
    'properties',
    'items',
    'anyOf',
    '$ref',
    '$defs',
    'enum',
    'type',
    'command',
    'args',
    'op',
  );
  const value = fc.dictionary(key, fc.anything({ key, maxDepth: 5 }));
  await fc.assert(
    fc.property(value, value, (schema, args) => Array.isArray(actionsOf('shell', schema, args))),
  );
});

it('reads a schema definition once, however many parameters refer to it', () => {
  let reads = 0;
  const values = new Proxy(['a', 'send_email'], {
    get: (target, key) => {
      if (key === '0') reads++;
      return Reflect.get(target, key);
    },
  });
  const many = Array.from({ length: 100 }, (_, at) => [`p${at}`, object({ op: { $ref: '#/$defs/Op' } })]);
  const schema = { ...object(Object.fromEntries(many)), $defs: { Op: { enum: values } } };
  expect(actionsOf('go', schema, { p0: { op: 'send_email' } })).toEqual(['SendMail', 'SendMessage']);
  expect(reads).toBe(1);
});
