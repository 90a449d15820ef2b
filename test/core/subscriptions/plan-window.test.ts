import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  isPlausible,
  mergeReading,
  type ReadWindow,
  toPercentText,
  usedBetween,
  windowName,
} from '../../../core/subscriptions/plan-window.ts';

const HOUR = 3_600_000;
const windowOf = (usedPercent: number, more = {}) => ({
  usedPercent,
  lengthMs: 5 * HOUR,
  resetsAtMs: HOUR,
  readAtMs: 100,
  ...more,
});

it.each([
  [300, '5-hour'],
  [299, '5-hour'],
  [10_080, 'weekly'],
  [43_200, '30-day'],
  [15, '15-minute'],
])('a window of %i minutes is called %s', (minutes, name) => {
  expect(windowName({ lengthMs: minutes * 60_000 })).toBe(name);
});

it('parallel calls leave the highest reading, in whatever order their responses arrive', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(100), { minLength: 1 }), (percents) => {
      const merged = percents.reduce<ReadWindow[]>(
        (known, each, at) => mergeReading(known, [windowOf(each)], { sentMs: 0, wallMs: at }),
        [],
      );
      expect(merged).toMatchObject([{ usedPercent: Math.max(...percents) }]);
    }),
  );
});

it.each([
  ['its call was sent later', { sentMs: 101, wallMs: 200 }],
  ['the known one has expired', { sentMs: 0, wallMs: HOUR }],
  ['the clock was set back', { sentMs: 0, wallMs: 50 }],
])('a lower reading counts if %s', (_, times) => {
  expect(mergeReading([windowOf(90)], [windowOf(3, { resetsAtMs: 2 * HOUR })], times)).toMatchObject([
    { usedPercent: 3 },
  ]);
});

it('windows for single models are bounded, and never displace one for all models', () => {
  const many = Array.from({ length: 99 }, (_, at) => windowOf(1, { model: `m${at}`, lengthMs: HOUR }));
  const merged = mergeReading([windowOf(90)], many, { sentMs: 200, wallMs: 200 });
  expect([merged.length, merged[0]]).toEqual([16, windowOf(90)]);
});

it.each([
  { usedPercent: Number.NaN },
  { usedPercent: -1 },
  { usedPercent: Number.POSITIVE_INFINITY },
  { lengthMs: Number.NaN },
  { resetsAtMs: Number.NaN },
  { resetsAtMs: -HOUR },
  { resetsAtMs: 1_000 * HOUR },
])('a reading with %o is not plausible', (fields) => {
  expect([isPlausible(windowOf(104), 0), isPlausible(windowOf(104, fields), 0)]).toEqual([true, false]);
});

it('movement is counted across a reset, and ignores a reset time that drifts', () => {
  expect(usedBetween(windowOf(40), windowOf(45, { resetsAtMs: HOUR + 1_000 }))).toBe(5);
  expect(usedBetween(windowOf(40), windowOf(45, { resetsAtMs: 6 * HOUR }))).toBe(45);
  expect(usedBetween(windowOf(40), windowOf(39))).toBe(0);
});

it('a percentage has at most one decimal', () => {
  expect([57, 69.94].map(toPercentText)).toEqual(['57 %', '69.9 %']);
});
