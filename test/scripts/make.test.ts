// What `make` shows a new contributor.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const cwd = join(import.meta.dirname, '../..');

const read = (file: string): string => readFileSync(join(cwd, file), 'utf8');
const make = (...args: string[]): string =>
  execFileSync('make', args, { cwd, encoding: 'utf8', env: { PATH: process.env.PATH } });
const listedBy = (target: string): string[] => make(target).match(/(?<=^ {2}make )\S+/gm) ?? [];

it('make help lists about ten targets, and help-all lists every other documented target', () => {
  const described = globSync(['Makefile', 'scripts/make/*.mk'], { cwd }).flatMap(
    (file) => read(file).match(/^[\w-]+(?=:.* ## )/gm) ?? [],
  );
  expect(listedBy('help').length).toBeLessThanOrEqual(12);
  expect([...listedBy('help'), ...listedBy('help-all')].toSorted()).toEqual(described.toSorted());
});

it('every target mentioned in the docs is listed', () => {
  const listed = new Set(['help', ...listedBy('help'), ...listedBy('help-all')]);
  const named = globSync(['*.md', 'docs/**/*.md', 'bench/*.md'], { cwd }).flatMap(
    (page) => read(page).match(/(?<=(?:`|^)make )[a-z][\w-]*/gm) ?? [],
  );
  expect(named).toContain('test');
  expect(named.filter((target) => !listed.has(target))).toEqual([]);
});

it('make test builds and tests, and neither lints nor generates', () => {
  expect(make('--dry-run', '--assume-old=node_modules/.installed', 'test').trim().split('\n')).toEqual([
    expect.stringContaining('scripts/build.ts'),
    expect.stringMatching(/^vitest run /),
  ]);
});

it('make does not overwrite KIND, which selects the violations that the feature fuzzer reports', () => {
  const printed = execFileSync('make', ['-f', 'Makefile', '-f', '-', 'print-kind'], {
    cwd,
    encoding: 'utf8',
    env: { PATH: process.env.PATH, KIND: 'leak' },
    input: 'print-kind: ; @echo $$KIND\n',
  });
  expect(printed).toBe('leak\n');
});
