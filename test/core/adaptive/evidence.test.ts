import { expect, it } from 'vitest';
import { Evidence } from '../../../core/adaptive/target-health.ts';

/**
 * The number of calls until the evidence is conclusive, or undefined if over 1,000. `calls` is a repeating pattern in
 * which x is a bad call.
 */
function certainAfter(
  calls: string,
  share: number,
  pending = 0,
  evidence = new Evidence(),
): number | undefined {
  for (let at = 0; at < 1_000; at++) {
    evidence.add(calls[at % calls.length] === 'x', share, pending);
    if (evidence.isCertain) return at + 1;
  }
  return undefined;
}

it.each([
  [0, 4],
  [0.05, 5],
  [0.5, 20],
])(
  'with a tolerated bad-call fraction of %d, %i consecutive bad calls are statistically significant',
  (share, calls) => {
    expect(certainAfter('x', share)).toBe(calls);
  },
);

it('earlier good calls do not delay the detection of degradation', () => {
  expect(certainAfter(`${'.'.repeat(900)}xxxxx`, 0.05)).toBe(905);
});

it('detects a failure rate slightly above the tolerated rate, but never flags the tolerated rate itself', () => {
  expect([certainAfter('x.........', 0.05), certainAfter('x...', 0.25)]).toEqual([251, undefined]);
});

it('in-flight calls count as good calls', () => {
  expect(certainAfter('x', 0.05, 100)).toBe(16);
});

it('detected degradation persists until it is cleared, and clearing resets the evidence', () => {
  const evidence = new Evidence();
  certainAfter('x', 0.05, 0, evidence);
  for (let i = 0; i < 200; i++) evidence.add(false, 0.05);
  expect(evidence.isCertain).toBe(true);
  for (let i = 0; i < 100; i++) evidence.add(true, 0.05);
  evidence.clear();
  expect(certainAfter('x', 0.05, 0, evidence)).toBe(5);
});
