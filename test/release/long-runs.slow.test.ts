// The runner of the long suites, in a repository whose targets only record that they ran.

import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SUITES } from '../../scripts/long-runs/suites.ts';
import { folderOf } from '../temporary-folder.ts';

const ROOT = join(import.meta.dirname, '../..');

it('a run continues after a failure, the next run repeats only that suite, and the check passes only then', () => {
  const folder = folderOf({
    'package.json': '{"version":"1.2.0"}',
    '.gitignore': '*',
    'test/long-runs.md': '',
    Makefile: '.DEFAULT:\n\techo $@$(ONLY)$(ABORTS)$(SEED) >>ran; test $@ != "$(BROKEN)"\n',
  });
  const cwd = folder.path;
  execFileSync('git', ['init', '--quiet'], { cwd });
  execFileSync(
    'git',
    [
      '-c',
      'user.name=a',
      '-c',
      'user.email=a@example.com',
      '-c',
      'commit.gpgsign=false',
      'commit',
      '--allow-empty',
      '-m',
      'a',
    ],
    { cwd },
  );
  const run = (words: string[], env = {}) =>
    spawnSync(process.execPath, [join(ROOT, 'scripts/long-runs/main.ts'), ...words], {
      cwd,
      env: { ...process.env, ...env },
      encoding: 'utf8',
    });
  expect(run(['run'], { BROKEN: 'soak', ONLY: 'a-part', ABORTS: '1', SEED: '1' }).status).toBe(1);
  expect(run(['check'])).toMatchObject({ status: 1, stderr: expect.stringMatching(/^.*\n {2}make soak\n$/) });
  expect([['run'], ['check'], ['run', 'sim'], ['run', 'sum']].map((words) => run(words).status)).toEqual([
    0, 0, 0, 2,
  ]);
  const ran = readFileSync(folder.pathOf('ran'), 'utf8').trim().split('\n');
  expect(ran).toEqual([...SUITES.map((suite) => suite.replace(' ONLY=', '').split(' ')[0]), 'soak', 'sim']);
});

it('make release checks the results before it builds the release', () => {
  const commands = execFileSync('make', ['--dry-run', 'release'], { cwd: ROOT, encoding: 'utf8' });
  expect(commands).toMatch(/long-runs\/main\.ts check\n.*build-release\.ts/);
});
