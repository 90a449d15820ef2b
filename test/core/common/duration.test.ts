import { expect, it } from 'vitest';
import { toDuration } from '../../../core/common/duration.ts';

it.each([
  [-5_000, '0 s'],
  [1, '1 s'],
  [119_000, '119 s'],
  [119_001, '2 min'],
  [3_590_000, '1 h'],
  [35_755_000, '9 h 56 min'],
  [172_799_000, '2 days'],
  [259_200_001, '3 days 1 h'],
])('formats %d ms as %s', (ms, text) => {
  expect(toDuration(ms)).toBe(text);
});
