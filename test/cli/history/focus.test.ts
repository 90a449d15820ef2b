// `flyball usage --focus` reads and writes one day at a time.

import { expect, it } from 'vitest';
import type { Terminal } from '../../../cli/command/command.ts';
import { FOCUS_GROUPS } from '../../../cli/history/focus.ts';
import type { HistorySource } from '../../../cli/history/history-source.ts';
import { showHistory } from '../../../cli/history/show-history.ts';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { answerOf, EVER, START_MS, sumOf } from '../../lib/history/sums.ts';

/** In Kolkata, a day begins at 18:30 UTC, so these hours belong to March 3, 3, 4 and 13. */
const SUMS = [17, 18, 19, 240].map((hour) => sumOf({ hourMs: START_MS + hour * HOUR_MS }));

type Setup = { readonly span?: typeof EVER; readonly failingQuery?: number; readonly flushes?: number };

/** Exports SUMS, and records the queries, writes and flushes in order. */
async function exportOf({ span = EVER, failingQuery, flushes = Infinity }: Setup = {}) {
  const events: string[] = [];
  const count = (name: string): number => events.filter((event) => event === name).length;
  let printed = '';
  const query: HistorySource['query'] = async (asked) => {
    events.push('query');
    if (count('query') === failingQuery) throw new Problem('UNAVAILABLE', 'the disk is gone');
    return answerOf(SUMS, asked);
  };
  const open = async () => ({ query, [Symbol.asyncDispose]: async () => void events.push('close') });
  const terminal = {
    out: (text: string) => {
      printed += text;
    },
    flushOut: async () => {
      await new Promise(setImmediate);
      events.push('flushed');
      return count('flushed') <= flushes;
    },
  } as Terminal;
  const now = { wallMs: START_MS + 20 * DAY_MS, timeZone: 'Asia/Kolkata' };
  const source = { name: '', query, open, openJobs: async () => [] };
  const end = await showHistory(source, { now, span, form: 'focus', groups: FOCUS_GROUPS }, terminal).catch(
    String,
  );
  const lines = printed.split('\r\n').slice(1, -1);
  const charges = lines.map((line) => line.split(',').slice(2, 5).join(' '));
  return { end, events: events.join(' '), printed, lines, charges };
}

it('queries only the days with usage, each after the previous one has been written', async () => {
  expect(await exportOf()).toMatchObject({
    end: 0,
    events: 'query query flushed query flushed query flushed close',
    charges: [
      '2025-03-02T18:30:00Z 2025-03-03T18:30:00Z 0.0002',
      '2025-03-03T18:30:00Z 2025-03-04T18:30:00Z 0.0001',
      '2025-03-12T18:30:00Z 2025-03-13T18:30:00Z 0.0001',
    ],
  });
});

it.each([17, 18])('omits the other hours of a day if the period is only hour %i', async (hour) => {
  const fromMs = START_MS + hour * HOUR_MS;
  const { charges } = await exportOf({ span: { fromMs, toMs: fromMs + HOUR_MS } });
  expect(charges).toEqual(['2025-03-02T18:30:00Z 2025-03-03T18:30:00Z 0.0001']);
});

it('stops reading when the pipe is closed', async () => {
  expect(await exportOf({ flushes: 0 })).toMatchObject({ end: 0, events: 'query query flushed close' });
});

it('fails and ends in invalid CSV if a later day cannot be read', async () => {
  expect(await exportOf({ failingQuery: 3 })).toMatchObject({
    end: 'Problem: the export is incomplete: failed to read 2025-03-04: the disk is gone',
    events: 'query query flushed query close',
    lines: [expect.any(String), '"error: this export is incomplete: it ends before 2025-03-04'],
  });
});

it('prints nothing if the source cannot be read at all', async () => {
  expect(await exportOf({ failingQuery: 1 })).toMatchObject({
    end: 'Problem: the disk is gone',
    printed: '',
  });
});
