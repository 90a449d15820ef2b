// The `--deny-tools` example of the README and of `run --help`, with the real Claude Code and Codex.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { run } from '../../../cli/run/run.ts';

const NAMESPACE = join(import.meta.dirname, '../../cli/capture/namespace.ts');
const TRIAL = join(import.meta.dirname, 'main.ts');

const README = readFileSync(join(import.meta.dirname, '../../../README.md'), 'utf8');
const EXAMPLE = /--deny-tools '?([^\s'`]+)/.exec(README)?.[1] ?? '';

it('the help has the same example as the README', () => {
  expect(run.examples?.join()).toContain(`--deny-tools ${EXAMPLE} `);
});

// Each agent announces the second tool only in prose.
it.each([
  ['Claude Code', 'WebFetch', 'Bash,Monitor'],
  ['Codex', 'view_image', 'exec_command,write_stdin'],
])(
  'the example keeps %s from deleting a file, and only unmatched patterns are named',
  async (name, announced, shell) => {
    const inside = [process.execPath, TRIAL, name, `${EXAMPLE},${announced},shell`];
    const { stdout } = await promisify(execFile)(process.execPath, [NAMESPACE, ...inside]);
    const { err, ...outcome } = JSON.parse(stdout);
    expect(outcome).toEqual({ exitCode: 0, isKept: true });
    const warning = `  --deny-tools "shell": did you mean ${shell}?`;
    expect(err.match(/^ {2}--deny-tools .*/gm)).toEqual([warning, warning]);
  },
);
