import { expect, it } from 'vitest';
import { createClock } from '../../lib/runtime/clock.ts';
import { MAX_RECORDS, pruneHistories } from '../../operator/control-replica.ts';
import { SILENT } from '../silent-log.ts';
import { createMemoryStore, MemoryKeys } from './store/memory-store.ts';

it.each(['approvals/answers', 'budgets/acts'])('pruning keeps the newest records under %s', async (name) => {
  const keys = new MemoryKeys();
  const prefix = `/flyball/v1/${name}/`;
  const put = (value: string, length: number) =>
    keys.write(
      [],
      Array.from({ length }, (_, at) => ({ kind: 'put', key: `${prefix}${at}-${value}`, value })),
    );
  put('old', 300);
  put('new', MAX_RECORDS);
  await pruneHistories(createMemoryStore(createClock(), keys), SILENT);
  expect(keys.read(prefix).entries.map(({ value }) => value)).toEqual(Array(MAX_RECORDS).fill('new'));
});
