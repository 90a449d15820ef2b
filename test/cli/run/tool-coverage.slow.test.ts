// What `flyball run` and `flyball doctor` say about the tools that actions cover.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { doctor } from '../../../cli/doctor/laptop/command.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';
import { run, useProvider } from './run-script.ts';

useProvider();

const STARTER = ['--policies', join(import.meta.dirname, '../../../examples/policies/risky-tools.yaml')];
const TOOLS = [
  { type: 'file_search' },
  ...['git_push', 'apply_patch', 'read', 'roll_fleet'].map((name) => ({ type: 'function', name })),
];

const post = (variable: string, path: string, body: object): string => `
  await fetch(process.env.${variable} + '${path}', {
    method: 'POST', headers: {'content-type': 'application/json', authorization: 'Bearer key'},
    body: JSON.stringify(${JSON.stringify(body)}) }).then((response) => response.text());`;
const OFFER = post('OPENAI_BASE_URL', '/responses', { model: 'gpt-5-mini', input: 'hello', tools: TOOLS });

it('a run prints the coverage when it has changed, and the doctor shows it without changing its findings', async () => {
  const flags = [...STARTER, '--state', temporaryFolder(), '--agent', 'coder'];
  const diagnose = (...more: string[]) =>
    invoke(doctor, [...flags, '--port', '0', '--health-port', '0', ...more]);
  const [text, json] = [await diagnose(), await diagnose('--json')];
  const lines =
    '  action:DeleteFiles: some calls of apply_patch\n' +
    "  action:MakePayments, action:ChangeAccess, action:DeleteData, action:Publish:\n    none of the agent's tools\n" +
    '  action:Push: all calls of git_push\n' +
    '  Tools that may write, and that no rule covers by name or action: roll_fleet\n' +
    '  Provider-run tools that a rule removed from requests: file_search\n';
  const first = await run(OFFER.replace('git_push', 'list'), flags).finished;
  expect(first.err).not.toMatch(/tool coverage|no call matched/);
  expect(first.err).toMatch(/no rule covers by name or action:\s+roll_fleet/);
  expect((await run(OFFER, flags).finished).err).toContain(lines);
  // A run without tools must not replace the saved coverage.
  for (const script of ['0', OFFER])
    expect((await run(script, flags).finished).err).not.toContain('tool coverage');
  expect(await diagnose()).toEqual({
    ...text,
    err: `last recorded tool coverage of coder:\n${lines}${text.err}`,
  });
  expect(await diagnose('--json')).toEqual(json);
});

it('the JSON summary includes the tools that an MCP server lists, with their annotations', async () => {
  const tools = [
    { name: 'compact', annotations: { destructiveHint: true } },
    { name: 'drop_table' },
    { name: 'ping' },
  ];
  const server = createServer((_, response) =>
    response
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify({ jsonrpc: '2.0', id: 1, result: { tools } })),
  );
  onTestFinished(() => server[Symbol.asyncDispose]());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const upstream = `db=http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const list = post('FLYBALL_URL', '/upstream/db/mcp', { jsonrpc: '2.0', id: 1, method: 'tools/list' });
  const { err } = await run(list, [...STARTER, '--upstream', upstream, '--summary', 'json']).finished;
  expect(JSON.parse(err).toolCoverage.actions).toContainEqual({
    action: 'DeleteData',
    always: ['mcp__db__compact', 'mcp__db__drop_table'],
    byArguments: [],
  });
});
