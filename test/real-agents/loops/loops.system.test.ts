import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const NAMESPACE = join(import.meta.dirname, '../../cli/capture/namespace.ts');
const TRIAL = join(import.meta.dirname, 'main.ts');

const append = (word: string) => `await tools.exec_command({ cmd: "echo ${word} >> ran" })`;

it('under a limit on commands, the real Codex runs a loop over results, but not a loop of commands', async () => {
  const programs = [
    `for (let i = 0; i < 5; i++) ${append('loop')}`,
    `for (const result of [${append('a')}, ${append('b')}]) text(result)`,
  ];
  const { stdout } = await promisify(execFile)(process.execPath, [
    NAMESPACE,
    process.execPath,
    TRIAL,
    ...programs,
  ]);
  expect(stdout).toBe('a\nb\n');
});
