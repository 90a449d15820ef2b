// The runner of the long suites, in a repository whose targets only record that they ran.

import { execFileSync, spawnSync } from 'node:child_process';
import { linkSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SUITES } from '../../scripts/long-runs/suites.ts';
import { folderOf } from '../temporary-folder.ts';

const ROOT = join(import.meta.dirname, '../..');
const PAGE = 'test/long-runs.md';

/** Commits a project with these additional files. Each of its targets runs the command in the variable ACTION. */
function createRepository(files: Record<string, string> = {}) {
  const folder = folderOf({
    'package.json': '{"version":"1.2.0"}',
    '.gitignore': '.cache\nran\n',
    [PAGE]: '',
    Makefile:
      '.DEFAULT:\n\techo $@$(ONLY)$(ABORTS)$(SEED)$(KIND) >>ran; test $@ != "$(BROKEN)"\n\t$(ACTION)\n',
    ...files,
  });
  const cwd = folder.path;
  const settings = ['user.name=a', 'user.email=a@example.com', 'commit.gpgsign=false'].flatMap((setting) => [
    '-c',
    setting,
  ]);
  const git = (...words: string[]) =>
    execFileSync('git', [...settings, ...words], { cwd, encoding: 'utf8' }).trim();
  git('init', '--quiet');
  const commit = () => {
    git('add', '.');
    git('commit', '-m', 'a');
  };
  commit();
  const run = (words: string[], env = {}) =>
    spawnSync(process.execPath, [join(ROOT, 'scripts/long-runs/main.ts'), ...words], {
      cwd,
      env: { ...process.env, ...env },
      encoding: 'utf8',
    });
  return { folder, commit, run, readPage: () => readFileSync(folder.pathOf(PAGE), 'utf8') };
}

it('a run continues after a failure, the next run repeats only that suite, and the check passes only then', () => {
  const { folder, commit, run } = createRepository();
  expect(run(['run'], { BROKEN: 'soak', ONLY: 'a-part', ABORTS: '1', SEED: '1', KIND: 'a' }).status).toBe(1);
  commit();
  expect(run(['check'])).toMatchObject({ status: 1, stderr: expect.stringMatching(/^.*\n {2}make soak\n$/) });
  expect(run(['run']).status).toBe(0);
  commit();
  expect([['check'], ['run', 'sim'], ['run', 'sum']].map((words) => run(words).status)).toEqual([0, 0, 2]);
  const ran = readFileSync(folder.pathOf('ran'), 'utf8').trim().split('\n');
  expect(ran).toEqual([...SUITES.map((suite) => suite.replace(' ONLY=', '').split(' ')[0]), 'soak', 'sim']);
});

it.each([
  ['test/real-agents/tools/offers.jsonl', false],
  ['test/real-agents/tools/results.json', false],
  ['test/real-agents/results.json', false],
  ['test/real-agents/package-lock.json', true],
  ['core/a.ts', true],
])('after a suite rewrites %s, the next one warns of changes and records them: %s', (file, isChange) => {
  const { run, readPage } = createRepository({ [file]: '' });
  run(['run', 'sim'], { ACTION: `echo 1 >${file}` });
  const { stderr } = run(['run', 'soak']);
  expect(/soak.*with changes/.test(readPage())).toBe(isChange);
  expect(stderr.includes(file)).toBe(isChange);
});

it('a release accepts later recordings and docs, but repeats the suites that a change to the source calls for', () => {
  const files = [
    'docs/a.svg',
    'test/real-agents/results.json',
    'helm/README.md',
    'scripts/image/a.ts',
    'sidecar/a.ts',
    'unknown/a.ts',
  ];
  const { folder, commit, run } = createRepository(Object.fromEntries(files.map((file) => [file, ''])));
  run(['run']);
  const due = files.map((file) => {
    folder.write(file, 'changed');
    expect(run(['check'])).toMatchObject({ status: 1, stderr: expect.stringContaining(file) });
    commit();
    const { status, stderr } = run(['check']);
    return [status, ...(stderr.match(/(?<=make )(?:verify|storms|release-test)$/gm) ?? [])].join(' ');
  });
  expect(due).toEqual([
    '0',
    '0',
    '0',
    '1 release-test',
    '1 storms release-test',
    '1 verify storms release-test',
  ]);
});

it.each(['$& with changes', '0123abcd', 'HEAD'])('a result of the commit "%s" does not count', (name) => {
  const { folder, commit, run, readPage } = createRepository();
  run(['run', 'storms']);
  folder.write(PAGE, readPage().replace(/[0-9a-f]{8}/, name));
  commit();
  expect(run(['check']).stderr).toContain('make storms');
});

it('the table is replaced atomically, so that a concurrent run never reads a truncated one', () => {
  const { folder, run, readPage } = createRepository({ [PAGE]: 'previous' });
  linkSync(folder.pathOf(PAGE), folder.pathOf('opened.md'));
  run(['run', 'sim']);
  expect(readPage()).toContain('`make sim` | passed');
  expect(readFileSync(folder.pathOf('opened.md'), 'utf8')).toBe('previous');
});

it('make release checks Node and the results before it builds the release', () => {
  const commands = execFileSync('make', ['--dry-run', 'release'], { cwd: ROOT, encoding: 'utf8' });
  expect(commands).toMatch(/check-node\.ts\n.*long-runs\/main\.ts check\n.*build-release\.ts/);
});
