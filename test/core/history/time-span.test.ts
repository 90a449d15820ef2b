import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { parseSpan } from '../../../core/history/time-span.ts';
import { toReport } from '../../../core/history/usage-report.ts';
import { sumOf } from '../../lib/history/sums.ts';

/** A Wednesday, 00:30 in Paris, three days after summer time began. */
const NOW = { wallMs: Date.parse('2026-03-31T22:30Z'), timeZone: 'Europe/Paris' };

it.each([
  ['today', '2026-03-31T22:00Z', '2026-04-01T22:00Z'],
  ['Yesterday', '2026-03-30T22:00Z', '2026-03-31T22:00Z'],
  ['7d', '2026-03-25T23:00Z', '2026-04-01T22:00Z'],
  ['24h', '2026-03-30T23:00Z', '2026-03-31T23:00Z'],
  ['week', '2026-03-29T22:00Z', '2026-04-05T22:00Z'],
  ['last-month', '2026-02-28T23:00Z', '2026-03-31T22:00Z'],
  ['quarter', '2026-03-31T22:00Z', '2026-06-30T22:00Z'],
  ['last-quarter', '2025-12-31T23:00Z', '2026-03-31T22:00Z'],
  ['last-year', '2024-12-31T23:00Z', '2025-12-31T23:00Z'],
  ['2024-02-29', '2024-02-28T23:00Z', '2024-02-29T23:00Z'],
  ['2025-12', '2025-11-30T23:00Z', '2025-12-31T23:00Z'],
  ['2025-Q4', '2025-09-30T22:00Z', '2025-12-31T23:00Z'],
  ['2026', '2025-12-31T23:00Z', '2026-12-31T23:00Z'],
])('parses %s as the span from %s to %s', (text, from, to) => {
  expect(parseSpan(text, NOW)).toMatchObject({ fromMs: Date.parse(from), toMs: Date.parse(to) });
});

it.each([
  '',
  '0d',
  '7',
  '7 d',
  '-1d',
  '2026-02-29',
  '2026-13',
  '2026-00',
  '2026-Q5',
  'constructor',
  'last-today',
])('rejects "%s" as a time', (text) => {
  expect(parseSpan(text, NOW)).toBeUndefined();
});

it('a report groups hours into quarters in its time zone, sorted by time and then by spend', () => {
  const endMs = Date.parse('2026-03-31T22:00Z');
  const rows = [
    sumOf({ hourMs: endMs, agent: 'a' }),
    sumOf({ hourMs: endMs - HOUR_MS, agent: 'b' }),
    sumOf({ hourMs: endMs - 900 * HOUR_MS, agent: 'b' }),
    sumOf({ hourMs: endMs - 999 * HOUR_MS, agent: 'a' }),
  ];
  const report = toReport(rows, ['agent', 'quarter'], NOW.timeZone);
  expect(report.map(({ values, amounts }) => [...values, amounts.spendMicros])).toEqual([
    ['b', '2026-Q1', 200],
    ['a', '2026-Q1', 100],
    ['a', '2026-Q2', 100],
  ]);
});

it('the repeated hour at the end of daylight saving time produces two ordered rows', () => {
  const rows = ['2026-10-25T01:00Z', '2026-10-25T00:00Z'].map((at) => sumOf({ hourMs: Date.parse(at) }));
  expect(toReport(rows, ['hour'], NOW.timeZone).map(({ values }) => values[0])).toEqual([
    '2026-10-25T02:00+02:00',
    '2026-10-25T02:00+01:00',
  ]);
});
