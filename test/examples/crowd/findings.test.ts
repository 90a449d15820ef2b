import { expect, it } from 'vitest';
import { type Books, findingsOf, NAMES } from '../../../examples/crowd/findings.ts';
import { isPassed, sumUp } from '../../../examples/demo/verdict.ts';

const EVENLY = NAMES.map((_, i) => 10 * i);
const GOOD: Books = { beganMs: NAMES.map((_, i) => i / 2), arrivedMs: EVENLY, doneMs: EVENLY, refused: 0 };

it('a run passes at exactly 100 calls every second, regardless of the ungoverned baseline', () => {
  const findings = findingsOf(GOOD, { beganMs: [], arrivedMs: [], doneMs: [], refused: 9 });
  expect([isPassed(findings), sumUp(findings)]).toEqual([true, 'PASSED']);
});

it.each([
  [
    'one call too many in a second that begins anywhere',
    { arrivedMs: [...EVENLY, 4_567] },
    'in its busiest second',
  ],
  ['an agent that gave up', { doneMs: EVENLY.slice(1) }, 'all were done after'],
  ['an agent that is late', { doneMs: [...EVENLY.slice(1), 15_001] }, 'all were done after'],
])('a run fails with %s', (_, change, what) => {
  const findings = findingsOf({ ...GOOD, ...change }, GOOD);
  expect([isPassed(findings), sumUp(findings)]).toEqual([false, `FAILED: ${what}`]);
});
