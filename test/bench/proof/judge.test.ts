import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { brokenPromises } from '../../../bench/proof/judge.ts';
import { SCENARIOS } from '../../../bench/proof/scenarios.ts';
import { renderTables, withFigures } from '../../../bench/proof/table.ts';
import type { Trial } from '../../../bench/proof/trial.ts';
import { readProof } from '../../../bench/results-page.ts';

const YARDSTICK = { scenarios: SCENARIOS.slice(0, 1), budgetTokens: 10_000, meanCallTokens: 100 };

function trialOf(
  billedTokens: number,
  servedTokens: number,
  promise: { promisedCalls?: number } = {},
): Trial {
  return {
    gateway: { name: 'it', ...promise },
    kind: 'measured',
    versions: '1',
    books: [{ billedTokens, servedTokens, isUnfinished: false }],
    latency: { medianMs: 1, p95Ms: 2 },
    memory: { instanceBytes: 1, allBytes: 2 },
  };
}

test.each([
  [10_000, 10_000, '0', '100.0 %'],
  [10_001, 9_999, '0.1 (0.1 %)', '99.9 %'],
  [12_500, 12_500, '25.0 (25.0 %)', '100.0 %'],
  [9_000, 8_000, '0', '80.0 %'],
])(
  'rounding never favours the gateway: %d billed and %d served tokens are shown as overspend %s, utilization %s',
  (billed, served, ...cells) => {
    const rows = renderTables([trialOf(billed, served)], YARDSTICK).matchAll(/^\| it +\| +([^|]+) \|$/gm);

    expect([...rows].map(([, cell]) => cell)).toEqual(cells);
  },
);

test.each([
  [{ promisedCalls: 0 }, 10_000, 0],
  [{ promisedCalls: 0 }, 10_001, 1],
  [{ promisedCalls: 3.5 }, 10_350, 0],
  [{ promisedCalls: 3.5 }, 10_351, 1],
  [{}, 30_000, 0],
])('counts a guarantee as violated from the first excess token: %o, %d billed', (promise, billed, broken) => {
  expect(brokenPromises([trialOf(billed, 0, promise)], YARDSTICK)).toHaveLength(broken);
});

test('a benchmark run fails if Flyball was not measured, but not if a peer gateway is missing', () => {
  const trials: Trial[] = [
    { gateway: { name: 'Flyball', promisedCalls: 0 }, kind: 'not run', reason: 'no etcd' },
    { gateway: { name: 'peer' }, kind: 'not run', reason: 'not installed' },
  ];

  expect(brokenPromises(trials, YARDSTICK)).toEqual(['Flyball did not run: no etcd']);
});

test('a benchmark run updates only the generated section of the results page', () => {
  const page = readFileSync(new URL('../../../bench/results.md', import.meta.url), 'utf8');
  const written = withFigures(withFigures(page, 'first figures'), 'second $& figures');

  expect(written).not.toContain('first figures');
  expect(readProof(written)).toMatch(
    /^\n## Proof\n.*second \$& figures.*<!-- end of what make proof writes -->/s,
  );
  expect(written.replace(readProof(written), '')).toBe(page.replace(readProof(page), ''));
});
