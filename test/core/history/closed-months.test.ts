import { expect, it } from 'vitest';
import { closedUntil, hasMonthBoundary, isDayOver } from '../../../core/history/closed-months.ts';
import { spanAt } from '../../../core/history/time-span.ts';

const at = (time: string): number => Date.parse(`${time}Z`);

it('a month closes on the fifth of the next one, with the hours that still belong to it west of UTC', () => {
  expect(closedUntil(at('2027-01-04T23:59'))).toBe(at('2026-12-02T00:00'));
  expect(closedUntil(at('2027-01-05T00:00'))).toBe(at('2027-01-02T00:00'));
  const { toMs } = spanAt('month', { wallMs: at('2026-12-20T00:00'), timeZone: 'Etc/GMT+12' });
  expect(toMs).toBeLessThan(at('2027-01-02T00:00'));
});

it('a day is over only when it has no part of yesterday in any time zone', () => {
  const wallMs = at('2027-01-10T11:59');
  const { fromMs: today } = spanAt('day', { wallMs, timeZone: 'Etc/GMT+12' });
  expect(spanAt('day', { wallMs: today - 1, timeZone: 'Etc/GMT+12' }).fromMs).toBe(at('2027-01-08T12:00'));
  expect(['07', '08'].map((day) => isDayOver(at(`2027-01-${day}T00:00`), wallMs))).toEqual([true, false]);
});

it('only the first and the last day of a month have a boundary', () => {
  const days = ['02-27', '02-28', '03-01', '03-02'];
  expect(days.map((day) => hasMonthBoundary(at(`2027-${day}T00:00`)))).toEqual([false, true, true, false]);
});
