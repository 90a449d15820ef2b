import { existsSync, globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { listPart, PARTS } from '../../scripts/long-runs/parts.ts';
import { findUnproven, parseResults, renderResults } from '../../scripts/long-runs/results.ts';
import { includesSuite, pathsOf, SCOPES, suitesFor } from '../../scripts/long-runs/scopes.ts';
import { SUITES } from '../../scripts/long-runs/suites.ts';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

it('every long run of the Makefile is a suite, and so is every table of real agents', () => {
  const targets = read('scripts/make/long-runs.mk').match(/^[\w-]+(?=:.*## )/gm) ?? [];
  expect(new Set(SUITES.map((suite) => suite.split(' ')[0]))).toEqual(new Set(['test-all', ...targets]));
  const tables = /const TABLES = \[(.*?)\]/s.exec(read('test/real-agents/main.ts'))?.[1]?.match(/\w+/g);
  expect(SUITES.flatMap((suite) => /^clients TABLE=(\w+)/.exec(suite)?.[1] ?? [])).toEqual(tables);
});

it('every test file is in exactly one part of `make test-all`', () => {
  const filters = PARTS.flatMap(listPart);
  const files = globSync('test/**/*.test.ts', { cwd: new URL('../..', import.meta.url) });
  expect(files.length).toBeGreaterThan(1_000);
  // Vitest runs a file if its path contains a filter.
  expect(files.filter((file) => filters.filter((path) => file.includes(path)).length !== 1)).toEqual([]);
});

it('the scopes name only paths and suites that exist, each path once, and every suite', () => {
  const paths = SCOPES.flatMap((scope) => scope.paths);
  const names = SCOPES.flatMap((scope) => scope.suites);
  expect(paths.filter((path) => !existsSync(new URL(`../../${path}`, import.meta.url)))).toEqual([]);
  expect(paths).toEqual([...new Set(paths)]);
  expect(names.filter((name) => !SUITES.some((suite) => includesSuite(name, suite)))).toEqual([]);
  expect(SUITES.filter((suite) => pathsOf(suite).length === 0)).toEqual([]);
});

it.each([
  ['cli/top/top.ts', ['test-all PART=cli']],
  ['cli/runner.ts', ['test-all PART=cli']],
  ['cli/run/run.ts', ['test-all PART=cli', 'clients TABLE=terminal LATEST=1']],
  ['core/adaptive/a.ts', ['test-all PART=core', 'test-all PART=sidecar', 'sim-adaptive']],
  ['test/chart/a.system.test.ts', ['test-all PART=operator']],
  ['test/a.slow.test.ts', ['test-all PART=core']],
  ['docs/guides/a.md', ['test-all PART=core', 'test-all PART=cli', 'test-all PART=operator']],
  ['docs/project/a.md', []],
  ['test/long-runs.md', []],
  ['package-lock.json', SUITES],
  ['new-folder/a.ts', SUITES],
])('a change to %s repeats the suites of the longest path that covers it, or else all', (file, suites) => {
  expect(suitesFor(file)).toEqual(suites);
});

const CANDIDATE = { version: '1.2.0', isCurrent: () => true, suites: ['a X=1', 'b', 'c'] };
const RESULTS = new Map(
  ['a X=1', 'b'].map((suite) => [
    suite,
    { suite, isPassed: suite !== 'b', commit: 'abc', date: '2027-03-01', minutes: 7 },
  ]),
);
const PAGE = renderResults(RESULTS, CANDIDATE);

it.each(['\n', '\r\n'])('the page keeps every result, with the line ending %j', (ending) => {
  expect(parseResults(PAGE.replaceAll('\n', ending), CANDIDATE)).toEqual(RESULTS);
});

it('a suite is unproven if it failed, did not run, or ran for another version or on other source', () => {
  expect(findUnproven(PAGE, CANDIDATE)).toEqual(['b', 'c']);
  expect(findUnproven(PAGE, { ...CANDIDATE, version: '1.2.1' })).toEqual(CANDIDATE.suites);
  expect(findUnproven(PAGE, { ...CANDIDATE, isCurrent: () => false })).toEqual(CANDIDATE.suites);
});

it('a failure on either side of a merge conflict leaves the suite unproven', () => {
  const passed = PAGE.replace('**failed**', 'passed');
  expect(findUnproven(`${PAGE}=======\n${passed}`, CANDIDATE)).toEqual(['b', 'c']);
  expect(findUnproven(`${passed}=======\n${PAGE}`, CANDIDATE)).toEqual(['b', 'c']);
});
