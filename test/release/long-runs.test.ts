import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { listPart, PARTS } from '../../scripts/long-runs/parts.ts';
import { namesSuite } from '../../scripts/long-runs/record.ts';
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

it.each([
  ['Suites: make sim, make faults', ['sim', 'faults']],
  ['Suites: sim,make   storms\nCause: 1a2b3c4d soak', ['sim', 'storms']],
  [
    'Suites: make verify, make clients\nTABLE=notes,\n  make fuzz\n\nsoak',
    ['verify', 'fuzz MINUTES=0.5', 'clients TABLE=notes'],
  ],
  ['Suites: make test-all', PARTS.map((part) => `test-all PART=${part}`)],
  ['Suites: `make sim` and `make faults`.', ['sim', 'faults']],
  ['Suites: make fuzz MINUTES=5; make sim SEEDS=100', ['sim', 'fuzz MINUTES=0.5']],
  ['Suites: make e2e-faults ONLY=upgrade', SUITES.filter((suite) => suite.startsWith('e2e-faults '))],
  ['Suites: make clients TABLE=terminal.', ['clients TABLE=terminal LATEST=1']],
  ['Suites: make mutate', []],
  ['make sim passed', []],
])('a commit with the text %j names its suites', (text, suites) => {
  const commit = { id: '', message: `core: a\n\nWhy.\n\n${text}\n` };
  expect(SUITES.filter((suite) => namesSuite(commit, suite))).toEqual(suites);
});
