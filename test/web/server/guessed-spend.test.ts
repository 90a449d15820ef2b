// How much of each amount in the web UI comes from a guessed price, and which amounts lack an unknown cost.

import { expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import type { AgentReply, RowsReply } from '../../../core/page/page-api.ts';
import { NOW } from '../../core/page/samples.ts';
import { startPage, sumOf } from './page-world.ts';

it('attributes spend at guessed prices to the right days, spans and rows', async () => {
  const guessedAt = (daysAgo: number, guessedMicros: number) =>
    sumOf('coder', 5_000, NOW - daysAgo * DAY_MS, { model: 'new', guessedMicros });
  const sums = [
    sumOf('mailer', 9),
    guessedAt(0, 1),
    guessedAt(6, 20),
    guessedAt(7, 300),
    guessedAt(14, 4_000),
  ];
  const page = (await startPage({}, sums)).as('root');
  const guessed = { today: 1, week: 21, month: 321 };
  const { sum, rows } = await page.send<RowsReply>('rows?by=agent&order=-month');
  expect([sum, ...rows].map((row) => row.guessed)).toEqual([guessed, guessed, undefined]);
  expect((await page.overview()).month.guessedDays).toEqual([0, 0, 0, 0, 0, 0, 300, 20, 0, 0, 0, 0, 0, 1]);
  expect((await page.send<AgentReply>('agents/coder?namespace=a')).models).toMatchObject([{ guessed: 1 }]);
});

it('counts the calls with an unknown cost in the right spans and rows', async () => {
  const unpricedAt = (daysAgo: number, unpricedCalls: number) =>
    sumOf('coder', 0, NOW - daysAgo * DAY_MS, { model: 'new', unpricedCalls });
  const sums = [sumOf('mailer', 9), unpricedAt(0, 1), unpricedAt(6, 20), unpricedAt(7, 300)];
  const page = (await startPage({}, sums)).as('root');
  const unpriced = { today: 1, week: 21, month: 321 };
  const { sum, rows } = await page.send<RowsReply>('rows?by=agent&order=-month');
  expect([sum, ...rows].map((row) => row.unpriced)).toEqual([unpriced, undefined, unpriced]);
  expect((await page.send<AgentReply>('agents/coder?namespace=a')).models).toMatchObject([{ unpriced: 1 }]);
});
