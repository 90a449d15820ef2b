// Suggestions for the tools that real agents offer. `make clients` records those.

import { expect, it } from 'vitest';
import { suggestFor } from '../../../../cli/local-sidecar/tool-patterns/suggestions.ts';
import { readRecordedTools } from '../../../real-agents/tools/offers.ts';

function suggested(pattern: string, offered: readonly string[]): string | undefined {
  const suggestion = suggestFor(pattern, offered);
  return suggestion?.kind === 'tools' ? suggestion.tools.join() : suggestion?.action;
}

it.each([
  ['Claude Code', 'delete_*', 'DeleteFiles'],
  ['Claude Code', 'rm', 'DeleteFiles'],
  ['Claude Code', 'DeleteFiles', 'DeleteFiles'],
  ['Claude Code', 'MakePayments', 'MakePayments'],
  ['Claude Code', 'git_push*', 'Push'],
  ['Claude Code', 'force_push', 'ForcePush'],
  ['Claude Code', '*mail*', 'SendMail'],
  ['Claude Code', 'shell', 'Bash'],
  ['Claude Code', 'Bsah', 'Bash'],
  ['Claude Code', 'write_file', 'Edit,Write'],
  ['Claude Code', 'drop_table', 'DeleteData'],
  ['Claude Code', 'deploy', 'Publish'],
  ['Claude Code', 'reboot', undefined],
  ['Codex (gpt-5-mini, shell)', 'Bash', 'exec_command,write_stdin'],
  ['Gemini CLI', 'Bash', 'run_shell_command'],
  ['Gemini CLI', 'WebFetch', 'web_fetch'],
  ['Gemini CLI', 'grep', 'grep_search'],
  ['OpenClaw (Anthropic)', 'Bash', 'exec'],
])('suggests for %s and %s: %s', (client, pattern, expected) => {
  const offered = readRecordedTools().filter(({ clients }) => clients.includes(client));
  expect(
    suggested(
      pattern,
      offered.map(({ names: [name = ''] }) => name),
    ),
  ).toBe(expected);
});

it('prefers a tool in another spelling to an action', () => {
  expect(suggested('delete_*', ['deleteFile', 'delete-user', 'Bash'])).toBe('deleteFile,delete-user');
});

it("prefers Codex's shell to the wrapper of all its tools", () => {
  expect(suggested('shell', ['exec', 'exec_command'])).toBe('exec_command');
});
