// Spend by labels, claims and tags in the web UI.

import { expect, it } from 'vitest';
import type { CustomValues } from '../../../core/call/call.ts';
import { toColumns } from '../../../core/history/custom-columns.ts';
import { OTHERS } from '../../../core/history/hour-sum.ts';
import type { RowsReply } from '../../../core/page/page-api.ts';
import { DAY, NOW } from '../../core/page/samples.ts';
import { startPage, sumOf } from './page-world.ts';

it('grouping by one custom key gives one row per value, regardless of other custom keys', async () => {
  const spent = (micros: number, values: CustomValues, atMs = NOW) =>
    sumOf('coder', micros, atMs, toColumns(values));
  const sums = [NOW, NOW - DAY].flatMap((atMs) => [
    spent(1_000, { 'label:team': 'a', 'label:site': 'x' }, atMs),
    spent(200, { 'label:team': 'a', 'label:site': 'y' }, atMs),
  ]);
  const { root } = await startPage({}, [...sums, spent(30, {}), sumOf('coder', 4, NOW, { labels: OTHERS })]);
  const monthsBy = async (by: string) =>
    (await root.send<RowsReply>(`rows?by=${by}`)).rows.map(({ name, month }) => `${name} ${month}`);
  expect(await monthsBy('label:team')).toEqual(['a 2400', 'unknown 30', '(others) 4']);
  expect(await monthsBy('label:site')).toEqual(['x 2000', 'y 400', 'unknown 30', '(others) 4']);
});

it('a viewer sees the custom keys of cluster policies and of policies in their own namespaces', async () => {
  const { as } = await startPage({
    policies: [
      { namespace: undefined, customParts: ['label:team'] },
      { namespace: 'a', customParts: ['label:team', 'tag:job'] },
      { namespace: 'b', customParts: ['claim:secret'] },
    ],
  });
  expect((await as('ann').overview()).customParts).toEqual(['label:team', 'tag:job']);
});
