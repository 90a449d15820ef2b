// The runner of the long suites, in a repository whose targets only record that they ran.

import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SUITES } from '../../scripts/long-runs/suites.ts';
import { folderOf } from '../temporary-folder.ts';

const ROOT = join(import.meta.dirname, '../..');
const TEST_ALL = SUITES.filter((suite) => suite.startsWith('test-all'));

/** Commits a project with these additional files. Each of its targets runs the command in the variable ACTION. */
function createRepository(files: Record<string, string> = {}) {
  const folder = folderOf({
    'package.json': '{"version":"1.2.0"}',
    '.gitignore': '.cache\nran\n',
    Makefile:
      '.DEFAULT:\n\techo $@$(ONLY)$(ABORTS)$(SEED)$(KIND) >>ran; test $@ != "$(BROKEN)"\n\t$(ACTION)\n',
    ...files,
  });
  const cwd = folder.path;
  const git = (...words: string[]) => execFileSync('git', words, { cwd, encoding: 'utf8' }).trim();
  git('init', '--quiet');
  git('config', 'user.name', 'a');
  git('config', 'user.email', 'a@example.com');
  git('config', 'commit.gpgsign', 'false');
  const commit = (message = 'a') => {
    git('add', '.');
    git('commit', '--allow-empty', '-m', message);
  };
  commit();
  const run = (words: string[], env = {}) =>
    spawnSync(process.execPath, [join(ROOT, 'scripts/long-runs/main.ts'), ...words], {
      cwd,
      env: { ...process.env, ...env },
      encoding: 'utf8',
    });
  const listDue = (): string[] => run(['check']).stderr.match(/(?<=^ {2}make ).+/gm) ?? [];
  return { folder, git, commit, run, listDue };
}

it('a run continues after a failure, and the next run repeats only that suite', () => {
  const { folder, run, listDue } = createRepository();
  expect(run(['run'], { BROKEN: 'soak', ONLY: 'a-part', ABORTS: '1', SEED: '1', KIND: 'a' }).status).toBe(1);
  expect(listDue()).toEqual(['soak']);
  expect([['run'], ['run', 'sim'], ['run', 'sum']].map((words) => run(words).status)).toEqual([0, 0, 2]);
  const ran = readFileSync(folder.pathOf('ran'), 'utf8').trim().split('\n');
  expect(ran).toEqual([...SUITES.map((suite) => suite.replace(' ONLY=', '').split(' ')[0]), 'soak', 'sim']);
});

it('a failure blocks the release until a commit states its cause, also after a later pass', () => {
  const { git, commit, run, listDue } = createRepository();
  run(['run']);
  run(['run', 'soak'], { BROKEN: 'soak' });
  const failure = git('rev-parse', '--short=8', 'HEAD');
  expect(listDue()).toEqual(['soak']);
  run(['run']);
  commit(`a\n\nCause: ${failure}\nCause: 0123abcd the disk was full`);
  expect(run(['check'])).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(`${failure} make soak`),
  });
  commit(`a\n\nCause: ${failure} the disk was full`);
  expect(run(['check'])).toMatchObject({ status: 0, stderr: '' });
});

it.each([
  ['test/real-agents/tools/results.json', 'a', []],
  ['helm/README.md', 'a', []],
  ['Makefile', 'a', TEST_ALL],
  ['sidecar/state/a.ts', 'a', TEST_ALL],
  ['core/lease/a.ts', 'a\n\nSuites: make sim, make faults', [...TEST_ALL, 'sim', 'faults']],
])('a fix to %s with the message %j repeats only what it needs', (file, message, due) => {
  const { folder, commit, run, listDue } = createRepository(file === 'Makefile' ? {} : { [file]: '' });
  run(['run']);
  appendFileSync(folder.pathOf(file), '# changed\n');
  expect(run(['check'])).toMatchObject({ status: 1, stderr: expect.stringContaining(file) });
  commit(message);
  expect(listDue()).toEqual(due);
  run(['run']);
  expect(run(['check']).status).toBe(0);
});

it('a new version needs every suite again, and the runs of other commits do not count', () => {
  const { folder, git, commit, run, listDue } = createRepository();
  run(['run']);
  const earlier = git('rev-parse', '--short=8', 'HEAD');
  folder.write('package.json', '{"version":"1.3.0"}');
  commit();
  commit(`a\n\nPassed: make sim at ${earlier}\nPassed: make soak at 0123abcd`);
  expect(listDue()).toEqual(SUITES);
});

it.each([
  ['test/real-agents/tools/offers.jsonl', true],
  ['test/real-agents/results.json', true],
  ['test/real-agents/package-lock.json', false],
  ['core/a.ts', false],
])('after a suite rewrites %s, which stays uncommitted, the next one runs: %s', (file, runs) => {
  const { git, run, listDue } = createRepository({ [file]: '' });
  run(['run', 'sim'], { ACTION: `echo 1 >${file}; git add ${file}` });
  expect(run(['run', 'soak']).stderr.includes(file)).toBe(!runs);
  expect([listDue().includes('soak'), git('status', '--porcelain')]).toEqual([!runs, `M  ${file}`]);
});

it('make release checks Node and the results before it builds the release', () => {
  const commands = execFileSync('make', ['--dry-run', 'release'], { cwd: ROOT, encoding: 'utf8' });
  expect(commands).toMatch(/check-node\.ts\n.*long-runs\/main\.ts check\n.*build-release\.ts/);
});
