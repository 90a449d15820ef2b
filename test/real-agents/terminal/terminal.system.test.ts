// The real terminal UIs of Claude Code and Codex, with and without `flyball run`, in a home that persists.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { sample } from '../../sample.ts';
import { CLAUDE_CODE, CODEX } from './agents.ts';

const NAMESPACE = join(import.meta.dirname, '../../cli/capture/namespace.ts');

/** Resolves to the output of a script in this folder, for the agent with this name. */
async function runInNamespace(script: string, name: string, ...more: string[]): Promise<unknown> {
  const inside = [process.execPath, join(import.meta.dirname, script), name, ...more];
  return JSON.parse((await promisify(execFile)(process.execPath, [NAMESPACE, ...inside])).stdout);
}

const AGENTS = [CLAUDE_CODE, CODEX];

it.each(sample(AGENTS, (agent) => agent === CODEX))(
  'a run of $name counts exactly the calls of its conversation and stops at a plan ceiling, and the agent still works without Flyball',
  {
    timeout: 600_000,
  },
  async ({ name }) => {
    expect(await runInNamespace('main.ts', name)).toMatchObject({
      failures: [],
      cells: { twoRuns: 'each counts its own', planCeiling: 'stops' },
    });
  },
);

it.each(sample(AGENTS, (agent) => agent === CLAUDE_CODE))(
  '$name works under the starter without a question, and pushes only after an approval with Ctrl-Z',
  {
    timeout: 300_000,
  },
  async ({ name }) => {
    expect(await runInNamespace('approval.ts', name)).toEqual({
      work: ['edited', 'main.go', 'served'],
      hasWebSearch: true,
      pushed: { refused: { before: false, after: false }, approved: { before: false, after: true } },
    });
  },
);

it.each(
  sample(
    AGENTS.flatMap(({ name }) => ['bash', 'zsh', 'fish'].map((shell) => ({ name, shell }))),
    ({ name, shell }) => name === CLAUDE_CODE.name && shell === 'zsh',
  ),
)(
  'after flyball always-on on in $shell, $name asks before a push, stops at the budget, and exits with one line',
  {
    timeout: 300_000,
  },
  async ({ name, shell }) => {
    expect(await runInNamespace('always-on.ts', name, shell)).toEqual({
      ranEarly: false,
      ran: true,
      isDeniedCallSent: false,
      linesAtExit: [expect.stringMatching(/^flyball: this run cost .* left today; \d+ calls? denied/)],
    });
  },
);
