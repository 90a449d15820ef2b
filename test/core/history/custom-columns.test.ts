import { expect, it } from 'vitest';
import { toColumns, valueIn } from '../../../core/history/custom-columns.ts';

it('equal values produce equal columns, regardless of order or missing values', () => {
  expect(toColumns({ 'tag:b': '2', 'label:team': 'unknown', 'tag:a': '1' })).toEqual(
    toColumns({ 'tag:a': '1', 'tag:b': '2' }),
  );
});

it('tags that exceed the column size displace only later tags, never labels', () => {
  const long = '"'.repeat(256);
  const { labels, tags } = toColumns({ 'tag:a': long, 'tag:b': long, 'label:team': 'sales' });
  expect([valueIn(tags, 'tag:a'), valueIn(tags, 'tag:b'), valueIn(labels, 'label:team')]).toEqual([
    long,
    'unknown',
    'sales',
  ]);
});
