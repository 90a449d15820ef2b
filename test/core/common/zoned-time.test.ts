import { expect, it } from 'vitest';
import { toZonedTime } from '../../../core/common/timestamp.ts';

it.each([
  ['2026-12-31T23:00Z', 'UTC', '2026-12-31 23:00 UTC'],
  ['2026-12-31T23:00Z', 'America/Los_Angeles', '2026-12-31 15:00 UTC-8'],
  ['2026-07-31T23:00Z', 'America/Los_Angeles', '2026-07-31 16:00 UTC-7'],
  ['2026-12-31T23:00Z', 'Asia/Kolkata', '2027-01-01 04:30 UTC+5:30'],
  ['2026-12-31T23:00Z', 'Australia/Brisbane', '2027-01-01 09:00 UTC+10'],
])('formats %s in %s as %s', (time, timeZone, text) => {
  expect(toZonedTime(Date.parse(time), timeZone)).toBe(text);
});
