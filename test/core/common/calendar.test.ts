import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  countElapsedPeriods,
  isTimeZone,
  PERIODS,
  type PeriodName,
  periodAt,
} from '../../../core/common/calendar.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';

/**
 * Time zones that cover the edge cases: no DST, half-hour offsets, transitions at midnight, half-hour transitions, and
 * a skipped day.
 */
const ZONES = [
  'UTC',
  'Europe/Paris',
  'America/New_York',
  'America/Sao_Paulo',
  'Asia/Kolkata',
  'Asia/Kathmandu',
  'Australia/Lord_Howe',
  'Pacific/Apia',
  'Africa/Casablanca',
] as const;

/** [period, zone, moment, start, hours] */
const CASES: readonly (readonly [PeriodName, string, string, string, number])[] = [
  ['Day', 'Europe/Paris', '2026-03-29T12:00:00Z', '2026-03-28T23:00:00Z', 23],
  ['Day', 'Europe/Paris', '2026-10-25T12:00:00Z', '2026-10-24T22:00:00Z', 25],
  ['Day', 'Europe/Paris', '2026-06-01T21:59:59.999Z', '2026-05-31T22:00:00Z', 24],
  ['Day', 'Europe/Paris', '2026-06-01T22:00:00Z', '2026-06-01T22:00:00Z', 24],
  // Midnight does not exist on this day: it begins at one o'clock.
  ['Day', 'America/Sao_Paulo', '2018-11-04T12:00:00Z', '2018-11-04T03:00:00Z', 23],
  // This time zone skipped the previous day.
  ['Day', 'Pacific/Apia', '2011-12-30T11:00:00Z', '2011-12-30T10:00:00Z', 24],
  // 1 January 2027 is a Friday: its ISO week is the 53rd of 2026.
  ['Week', 'UTC', '2027-01-01T00:00:00Z', '2026-12-28T00:00:00Z', 168],
  ['Week', 'Europe/Paris', '2026-10-25T12:00:00Z', '2026-10-18T22:00:00Z', 169],
  ['Month', 'America/New_York', '2026-11-01T03:00:00Z', '2026-10-01T04:00:00Z', 744],
  ['Month', 'UTC', '2028-02-29T23:59:59Z', '2028-02-01T00:00:00Z', 29 * 24],
  ['Quarter', 'UTC', '2027-03-31T23:59:59.999Z', '2027-01-01T00:00:00Z', 90 * 24],
  ['Quarter', 'UTC', '2028-02-29T12:00:00Z', '2028-01-01T00:00:00Z', 91 * 24],
  ['Quarter', 'Asia/Kolkata', '2027-06-30T18:30:00Z', '2027-06-30T18:30:00Z', 92 * 24],
  ['Quarter', 'America/New_York', '2027-01-01T04:59:59Z', '2026-10-01T04:00:00Z', 92 * 24 + 1],
  ['Year', 'America/New_York', '2027-01-01T04:59:59Z', '2026-01-01T05:00:00Z', 365 * 24],
  ['Year', 'UTC', '2028-12-31T12:00:00Z', '2028-01-01T00:00:00Z', 366 * 24],
  ['Year', 'UTC', '2100-06-01T00:00:00Z', '2100-01-01T00:00:00Z', 365 * 24],
  ['Year', 'Pacific/Apia', '2011-06-01T00:00:00Z', '2011-01-01T10:00:00Z', 364 * 24],
  ['Hour', 'Asia/Kolkata', '2026-04-04T15:15:00Z', '2026-04-04T14:30:00Z', 1],
];

describe('a calendar period', () => {
  it.each(CASES)(
    'of one %s in %s that contains %s starts at %s and lasts %d hours',
    (...[period, timeZone, at, start, hours]) => {
      const found = periodAt({ period, timeZone }, Date.parse(at));
      expect(new Date(found.startMs).toISOString()).toBe(new Date(start).toISOString());
      expect((found.endMs - found.startMs) / HOUR_MS).toBe(hours);
    },
  );

  it('contains its timestamp and ends where the next one begins', async () => {
    const moments = fc.integer({ min: Date.UTC(2000, 0), max: Date.UTC(2060, 0) });
    await fc.assert(
      fc.property(
        fc.constantFrom(...PERIODS),
        fc.constantFrom(...ZONES),
        moments,
        (period, timeZone, wallMs) => {
          const calendar = { period, timeZone };
          const { startMs, endMs } = periodAt(calendar, wallMs);
          expect(startMs).toBeLessThanOrEqual(wallMs);
          expect(endMs).toBeGreaterThan(wallMs);
          if (period === 'Total') return;
          expect(periodAt(calendar, endMs).startMs).toBeLessThanOrEqual(endMs);
          // An hour can overlap the next only in zones where the clock shifts by half an hour.
          if (period !== 'Hour') {
            expect(periodAt(calendar, endMs).startMs).toBe(endMs);
            expect(periodAt(calendar, endMs - 1).endMs).toBe(endMs);
          }
        },
      ),
      { numRuns: 2_000 },
    );
  });

  it('has no end if it is Total', () => {
    const { startMs, endMs } = periodAt({ period: 'Total', timeZone: 'UTC' }, 0);
    expect([startMs, endMs]).toEqual([Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY]);
  });

  it('is counted exactly, across clock changes', async () => {
    const spans = fc.integer({ min: 0, max: 400 * 24 * HOUR_MS });
    await fc.assert(
      fc.property(
        fc.record({
          period: fc.constantFrom(...PERIODS.filter((period) => period !== 'Total')),
          timeZone: fc.constantFrom(...ZONES),
        }),
        fc.integer({ min: Date.UTC(2005, 0), max: Date.UTC(2030, 0) }),
        spans,
        (calendar, fromMs, elapsedMs) => {
          const firstEndMs = periodAt(calendar, fromMs).endMs;
          let begun = 0;
          for (
            let endMs = firstEndMs;
            endMs <= firstEndMs + elapsedMs;
            endMs = periodAt(calendar, endMs).endMs
          )
            begun += 1;
          const counted = countElapsedPeriods(calendar, firstEndMs, firstEndMs + elapsedMs);
          // Lord Howe has hours of 30 and of 90 minutes, and Samoa has skipped a day.
          const slack = /Lord_Howe|Apia/.test(calendar.timeZone) ? 1 : 0;
          expect(Math.abs(begun - 1 - counted)).toBeLessThanOrEqual(slack);
        },
      ),
      { numRuns: 100 },
    );
  });
});

describe('a time zone', () => {
  it.each([...ZONES, 'EST', 'PRC', 'europe/paris', 'Etc/GMT+5', 'PST', 'IST', 'Mars/Crater', '', '+01:00'])(
    'is valid only if calendar periods can be computed for it: %j',
    (timeZone) => {
      const findPeriod = (): unknown => periodAt({ period: 'Day', timeZone }, 0);
      if (isTimeZone(timeZone)) findPeriod();
      else expect(findPeriod).toThrow(RangeError);
    },
  );
});
