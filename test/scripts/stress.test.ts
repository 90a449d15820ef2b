// Runs the script of `make stress` in a repository of its own, with a shell script in place of vitest.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { folderOf } from '../temporary-folder.ts';

const STRESS = join(import.meta.dirname, '../../scripts/stress.ts');

const SETUP = `chmod +x vitest; git init -q; git config user.name test; git config user.email test@example.com
  mkdir -p test/a; for name in same committed edited deleted; do echo $name >test/a/$name.test.ts; done
  git add .; git commit -qm base; git tag base`;

/** The busy processes share the script's output, so this resolves only when they have exited too. */
async function stress(args: readonly string[], vitest: string, changes = '') {
  const cwd = folderOf({ vitest: `#!/bin/sh\n${vitest}\n` }).path;
  const options = { cwd, env: { PATH: `${cwd}:${process.env.PATH}` } };
  execFileSync('sh', ['-ec', `${SETUP}\n${changes}`], options);
  const child = spawn(process.execPath, [STRESS, ...args], options);
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
  return { code, err, lines: out.trim().split('\n') };
}

it('selects the committed, uncommitted and new test files since the base', async () => {
  const changes = `cd test/a; echo >>committed.test.ts; git commit -qam next
    echo >>edited.test.ts; rm deleted.test.ts; echo >new.test.ts; echo >helper.ts`;
  expect(await stress(['1', 'base'], 'echo "$@"', changes)).toEqual({
    code: 0,
    err: '',
    lines: [
      expect.stringMatching(/busy processes \d+ and \d+$/),
      'run test/a/committed.test.ts test/a/edited.test.ts test/a/new.test.ts',
      'stress: 1 of 1 runs: 1 passed, 0 failed',
    ],
  });
});

it('one failed run fails the command, and is not retried', async () => {
  const failsOnce = 'echo "$@"; [ -e failed ] || { echo >failed; exit 1; }';
  const { code, lines } = await stress(['3', 'base', '--project', 'fast*'], failsOnce);
  expect(lines.filter((line) => line === 'run --project fast*')).toHaveLength(3);
  expect([code, lines.at(-1)]).toEqual([1, 'stress: 3 of 3 runs: 2 passed, 1 failed (run 1)']);
});

it('the busy processes exit even if the command is killed', async () => {
  expect(await stress(['1', 'base', 'any'], 'kill -KILL $PPID')).toMatchObject({ code: null });
});

it.each([
  [['0', 'base', 'any'], 'TIMES must be a positive integer'],
  [['1', 'missing'], 'BASE must be a commit'],
  [['1', 'base'], 'no test file has changed'],
])('runs nothing with the arguments %j', async (args, message) => {
  expect(await stress(args, 'echo ran')).toEqual({
    code: 2,
    lines: [''],
    err: expect.stringContaining(message),
  });
});
