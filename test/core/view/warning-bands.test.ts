import { describe, expect, it } from 'vitest';
import { WarningBands } from '../../../core/view/limit-status.ts';

describe('WarningBands', () => {
  it.each([
    [
      'reports a band only once',
      [40, 50, 60, 79, 80, 99, 100],
      [undefined, 50, undefined, undefined, 80, 95, undefined],
    ],
    ['does not report skipped bands', [10, 97], [undefined, 95]],
    ['reports a band again after the bucket recovers below it', [85, 60, 85], [80, undefined, 80]],
    ['resets once the bucket recovers below all bands', [50, 10, 50], [50, undefined, 50]],
  ])('%s', (_rule, used, expected) => {
    const bands = new WarningBands();
    expect(used.map((percent) => bands.reach(7, [50, 80, 95], percent))).toEqual(expected);
  });

  it('tracks buckets separately', () => {
    const bands = new WarningBands();
    expect([bands.reach(1, [50], 60), bands.reach(2, [50], 60)]).toEqual([50, 50]);
  });
});
