// `restrictedActions` against the tools that real agents offer. `make clients` records them.

import { expect, it } from 'vitest';
import { ACTIONS } from '../../../core/action/actions.ts';
import { canPerform } from '../../../core/action/call-actions.ts';
import { findActionParameters } from '../../../core/action/tool-schema.ts';
import { actionsBySchema } from '../../core/action/tool-calls.ts';
import { expectGolden } from '../../golden-file.ts';
import { CAPTURED_PACKAGES, TOOL_PACKAGES } from '../packages.ts';
import { readRecordedTools } from './offers.ts';

const TOOLS = readRecordedTools().map((tool) => ({
  ...tool,
  isNamed: canPerform({ toolNames: tool.names }, ACTIONS),
  ...findActionParameters({ name: tool.names[0] ?? '', schema: tool.schema }),
}));
const RECOGNIZED = TOOLS.filter(({ isNamed, parameters }) => isNamed || parameters.length > 0);

it('every agent that can delete files offers a tool that Flyball recognizes', () => {
  const agents = [...CAPTURED_PACKAGES.filter(({ removals }) => removals.length > 0), ...TOOL_PACKAGES];
  const covered = new Set(RECOGNIZED.flatMap(({ clients }) => clients));
  expect(agents.map(({ name }) => name).filter((name) => !covered.has(name))).toEqual([]);
});

it('every tool schema is parsed completely', () => {
  expect(TOOLS.filter(({ isComplete }) => !isComplete).map(({ names }) => names)).toEqual([]);
});

it('only the reviewed tools are recognized', () => {
  const lines = RECOGNIZED.flatMap(({ names, clients, isNamed, parameters }) => {
    const ways = [
      ...(isNamed ? ['its name'] : []),
      ...parameters.map(({ name, kind }) => `${name} (${kind})`),
    ];
    return clients.map(
      (client) => `${client.replace(/ \(.*/, '')}: ${names.at(-1)}, by ${ways.join(', ')}\n`,
    );
  });
  expectGolden(import.meta.url, 'recognized-tools.txt', [...new Set(lines)].sort().join(''));
});

it.each([
  ['Bash', { command: 'rm a' }],
  ['bash', { command: 'rm a' }],
  ['exec_command', { cmd: 'rm a' }],
  ['run_shell_command', { command: 'rm a' }],
  ['run_commands', { commands: ['ls', 'rm a'] }],
  ['terminal', { command: 'rm a' }],
  ['patch', { mode: 'patch', patch: '*** Begin Patch\n*** Delete File: a\n*** End Patch' }],
  ['skill_manage', { action: 'remove_file', name: 's', file_path: 'a' }],
])('a deletion by the tool %s is detected even if the tool is renamed', (name, args) => {
  const found = TOOLS.filter(({ names }) => names[0] === name).map(({ schema }) =>
    actionsBySchema('renamed', schema, args).includes('DeleteFiles'),
  );
  expect(new Set(found)).toEqual(new Set([true]));
});
