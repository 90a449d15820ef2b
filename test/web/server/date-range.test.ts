// Projects and date ranges in the spend breakdown.

import { expect, it } from 'vitest';
import type { RowsReply } from '../../../core/page/page-api.ts';
import { startPage, sumOf } from './page-world.ts';

const SUMS = [
  sumOf('me', 1, Date.parse('2025-03-01T04:00Z'), { project: 'shop' }),
  sumOf('me', 20, Date.parse('2025-03-01T05:00Z'), { project: 'shop' }),
  sumOf('me', 300, Date.parse('2025-04-01T03:00Z'), { project: 'api' }),
  sumOf('me', 4_000, Date.parse('2025-04-01T04:00Z')),
  sumOf('other', 50_000, Date.parse('2025-03-10T00:00Z'), { namespace: 'b', project: 'hidden' }),
];

it.each([
  ['from=2025-03-01&to=2025-03-31', { api: 300, shop: 20 }],
  ['from=2025-03-01&to=2025-03-01', { shop: 20 }],
  ['from=2025-03-31', { unknown: 4_000, api: 300 }],
  ['to=2025-03-01', { shop: 21 }],
  ['from=2099-01-01', {}],
])("%s covers whole days in the viewer's time zone and namespaces", async (range, spent) => {
  const page = (await startPage({}, SUMS)).as('ann', 'America/New_York');
  const { rows } = await page.send<RowsReply>(`rows?by=project&${range}`);
  expect(rows.map(({ name, month }) => [name, month])).toEqual(Object.entries(spent));
});

it.each([
  ['from=2025-02-30', '"from" must be a date such as 2026-12-01.'],
  ['from=2025-03-02&to=2025-03-01', 'The date range ends before it begins.'],
])('rejects %s', async (range, detail) => {
  expect(await (await startPage()).root.send(`rows?${range}`)).toMatchObject({ status: 400, detail });
});

it('a control plane offers no projects', async () => {
  expect((await (await startPage({ sidecarsIn: new Map() })).root.overview()).hasProjects).toBe(false);
});
