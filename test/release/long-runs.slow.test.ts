// The runner of the long suites, in a repository whose targets only record that they ran.

import { execFileSync, spawnSync } from 'node:child_process';
import { linkSync, readFileSync, writeFileSync } from 'node:fs';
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
  git('add', '.');
  git('commit', '-m', 'a');
  const run = (words: string[], env = {}) =>
    spawnSync(process.execPath, [join(ROOT, 'scripts/long-runs/main.ts'), ...words], {
      cwd,
      env: { ...process.env, ...env },
      encoding: 'utf8',
    });
  return { folder, git, run, readPage: () => readFileSync(folder.pathOf(PAGE), 'utf8') };
}

it('a run continues after a failure, the next run repeats only that suite, and the check passes only then', () => {
  const { folder, run } = createRepository();
  expect(run(['run'], { BROKEN: 'soak', ONLY: 'a-part', ABORTS: '1', SEED: '1', KIND: 'a' }).status).toBe(1);
  expect(run(['check'])).toMatchObject({ status: 1, stderr: expect.stringMatching(/^.*\n {2}make soak\n$/) });
  expect([['run'], ['check'], ['run', 'sim'], ['run', 'sum']].map((words) => run(words).status)).toEqual([
    0, 0, 0, 2,
  ]);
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

it('the check warns of uncommitted changes, which no suite has tested', () => {
  const { folder, run } = createRepository();
  folder.write('new.ts', '');
  expect(run(['check']).stderr).toContain('new.ts');
});

it('the table is replaced atomically, so that a concurrent run never reads a truncated one', () => {
  const { folder, run, readPage } = createRepository({ [PAGE]: 'previous' });
  linkSync(folder.pathOf(PAGE), folder.pathOf('opened.md'));
  run(['run', 'sim']);
  expect(readPage()).toContain('`make sim` | passed');
  expect(readFileSync(folder.pathOf('opened.md'), 'utf8')).toBe('previous');
});

it('results are kept when git is configured to show the signatures of commits', () => {
  const { folder, git, run, readPage } = createRepository();
  run(['run', 'sim']);
  const signature = '\ngpgsig -----BEGIN SSH SIGNATURE-----\n -----END SSH SIGNATURE-----\n\n';
  writeFileSync(folder.pathOf('.git/signed'), git('cat-file', 'commit', 'HEAD').replace('\n\n', signature));
  git('update-ref', 'HEAD', git('hash-object', '-w', '-t', 'commit', '.git/signed'));
  git('config', 'log.showSignature', 'true');
  run(['run', 'soak']);
  expect(readPage()).toContain('`make sim` | passed');
});

it('make release checks the results before it builds the release', () => {
  const commands = execFileSync('make', ['--dry-run', 'release'], { cwd: ROOT, encoding: 'utf8' });
  expect(commands).toMatch(/long-runs\/main\.ts check\n.*build-release\.ts/);
});
