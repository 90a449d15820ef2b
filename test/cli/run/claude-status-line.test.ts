import { execFileSync } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { openStatusLine } from '../../../cli/run/clients/claude-status-line.ts';
import { folderOf } from '../../temporary-folder.ts';

function open(words: readonly string[], files = {}) {
  const { pathOf } = folderOf(files);
  const line = openStatusLine({ words, env: { HOME: pathOf('home') } }, pathOf('project/src'));
  onTestFinished(() => line?.remove());
  return line;
}

it("the status line's command prints the latest text, and each read is noticed once", () => {
  const line = open(['claude', 'fix the test']);
  expect(line?.words).toEqual(['claude', '--settings', expect.any(String), 'fix the test']);
  for (const text of ['old', '$(new)']) line?.write(text);
  expect(line?.wasRead()).toBe(false);
  const { command } = JSON.parse(line?.words[2] ?? '').statusLine;
  expect(execFileSync('/bin/sh', ['-c', command], { encoding: 'utf8' })).toBe('$(new)');
  expect([line?.wasRead(), line?.wasRead()]).toEqual([true, false]);
});

it.each([
  'codex',
  'claude -p hi',
  'claude remote-control',
  'claude --settings=a.json',
  'claude -c --settings {}',
])('%s gets no status line', (line) => {
  expect(open(line.split(' '))).toBeUndefined();
});

it.each(['home/.claude/settings.json', 'project/.claude/settings.local.json'])(
  'a status line in %s is kept',
  (file) => {
    expect(open(['claude'], { [file]: '{"statusLine": {}}' })).toBeUndefined();
  },
);

it("in a worktree, a status line in the main checkout's local settings is kept", () => {
  const files = {
    'project/.git': 'gitdir: ../main/.git/worktrees/project\n',
    'main/.git/worktrees/project/commondir': '../..\n',
    'main/.claude/settings.local.json': '{"statusLine": {}}',
  };
  expect(open(['claude'], files)).toBeUndefined();
});
