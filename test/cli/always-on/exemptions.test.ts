// The commands that deploy/user/agent-wrapper starts without a sidecar.

import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, symlinkSync } from 'node:fs';
import { expect, it } from 'vitest';
import { folderOf } from '../../temporary-folder.ts';

const WRAPPER = 'deploy/user/agent-wrapper';

function start([name = '', ...words]: readonly string[], env = {}): string {
  const programs = {
    [WRAPPER]: readFileSync(`${import.meta.dirname}/../../../${WRAPPER}`, 'utf8'),
    'bin/flyball': '#!/bin/sh\nprintf governed',
    [`real/${name}`]: '#!/bin/sh\nprintf direct',
  };
  const { pathOf } = folderOf(programs);
  for (const path of Object.keys(programs)) chmodSync(pathOf(path), 0o755);
  symlinkSync(pathOf(WRAPPER), pathOf(name));
  const PATH = `${pathOf('real')}:${process.env.PATH}`;
  return execFileSync(pathOf(name), words, { env: { PATH, ...env }, encoding: 'utf8' });
}

it.each([
  'claude mcp list',
  'claude -v',
  'claude update',
  'claude mcp add --scope user files -- npx -y server',
  'codex login status',
  'codex completion bash',
  'aider --version',
])('%s starts no sidecar', (line) => {
  expect(start(line.split(' '))).toBe('direct');
});

it.each(
  [
    ['claude'],
    ['claude', 'mcp', 'serve'],
    ['claude', 'plugin', 'eval'],
    ['claude', 'mcp list'],
    ['claude', 'mcp:list'],
    ['claude', 'update', 'the', 'readme'],
    ['claude', 'update', '', 'readme'],
    ['claude', 'mcp', 'list', '-p'],
    ['claude', '--', 'mcp', 'list'],
    ['claude', 'login'],
    ['codex', 'exec', 'login'],
    ['aider', '-v'],
  ].map((words) => ({ words })),
)('$words is governed', ({ words }) => {
  expect(start(words)).toBe('governed');
});

it('FLYBALL_QUIET=false exempts only --version and --help', () => {
  const env = { FLYBALL_QUIET: 'false' };
  expect([start(['claude', '-v'], env), start(['claude', '--help'], env)]).toEqual(['governed', 'direct']);
});
