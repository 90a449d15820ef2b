// Sessions and subscriptions in the web UI.

import { expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import type { AgentReply, RowsReply } from '../../../core/page/page-api.ts';
import { toTime } from '../../../core/page/viewer-context.ts';
import { NOW } from '../../core/page/samples.ts';
import { startPage, sumOf } from './page-world.ts';

const callAt = (atMs: number, project: string) =>
  sumOf('me', 50, atMs, {
    session: 'task',
    project,
    client: 'claude',
    firstMs: atMs,
    lastMs: atMs,
    subscriptionMicros: 20,
  });
const SUMS = [callAt(NOW - DAY_MS, 'shop'), callAt(NOW, 'shop'), callAt(NOW, 'api'), sumOf('mailer', 9)];

it('a resumed session has one row, which a search for its project finds', async () => {
  const page = (await startPage({}, SUMS)).as('root');
  const names = { project: 'api, shop', agent: 'claude (as me)' };
  expect((await page.send<RowsReply>('rows?by=session&q=SHOP')).rows).toMatchObject([
    { name: 'task', month: 150, session: { ...names, started: toTime(NOW - DAY_MS), durationMs: DAY_MS } },
  ]);
  expect((await page.send<AgentReply>('agents/me?namespace=a')).sessions).toMatchObject([
    { today: 100, session: names },
  ]);
});

it('a search does not match the namespace, which a row does not show', async () => {
  const sums = ['coder', 'writer'].map((agent) => sumOf(agent, 9, NOW, { namespace: 'default' }));
  const page = (await startPage({}, sums)).as('root');
  expect((await page.send<RowsReply>('rows?q=de')).rows).toMatchObject([{ name: 'coder' }]);
});

it('the month and each row say how much is a list-price equivalent', async () => {
  const page = (await startPage({}, SUMS)).as('root');
  const { sum, rows } = await page.send<RowsReply>('rows?by=agent&order=-month');
  const { month } = await page.overview();
  expect([month, sum, ...rows].map(({ subscription }) => subscription)).toEqual([60, 60, 60, undefined]);
});
