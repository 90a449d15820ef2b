// Measures growth detection on seeded histories. The results are published in the docs.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { measureGrowth } from './seeded-growth.ts';

const PAGE = readFileSync(new URL('../../../docs/explanation/performance.md', import.meta.url), 'utf8');

it.each([10, 20, 30, 50, 100])('finds growth as documented, with noise of %d percent', (percent) => {
  const { inTwoWeeks, inFourWeeks, falseIn100Weeks } = measureGrowth(percent / 100);
  expect(falseIn100Weeks).toBeLessThan(1);
  if (percent <= 20) expect(inTwoWeeks).toBeGreaterThan(95);
  expect(PAGE.split('\n')).toContain(
    `| ${percent} % | ${inTwoWeeks} % | ${inFourWeeks} % | ${falseIn100Weeks} |`,
  );
});
