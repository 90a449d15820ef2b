import { expect, it } from 'vitest';
import { Evidence } from '../../../core/adaptive/target-health.ts';

/** After how many calls it is certain, where `calls` repeats and x is a bad one; undefined if not after 1,000. */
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
])('where a share of %d may be bad, %i bad calls in a row are no chance', (share, calls) => {
  expect(certainAfter('x', share)).toBe(calls);
});

it('good calls before a trouble do not delay its finding', () => {
  expect(certainAfter(`${'.'.repeat(900)}xxxxx`, 0.05)).toBe(905);
});

it('a small excess is found once it has lasted, and the acceptable share never', () => {
  expect([certainAfter('x.........', 0.05), certainAfter('x...', 0.25)]).toEqual([251, undefined]);
});

it('calls that are still open count as good ones', () => {
  expect(certainAfter('x', 0.05, 100)).toBe(16);
});

it('what was certain stays so until it is cleared, and then counts for nothing', () => {
  const evidence = new Evidence();
  certainAfter('x', 0.05, 0, evidence);
  for (let i = 0; i < 200; i++) evidence.add(false, 0.05);
  expect(evidence.isCertain).toBe(true);
  for (let i = 0; i < 100; i++) evidence.add(true, 0.05);
  evidence.clear();
  expect(certainAfter('x', 0.05, 0, evidence)).toBe(5);
});
