import { expect, it } from 'vitest';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { EtcdClient } from '../../../operator/store/etcd-client.ts';
import type { EtcdConnection } from '../../../operator/store/etcd-connection.ts';
import { readRange } from '../../../operator/store/etcd-range.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

const KEYS = 20_000;
const TERMS = { deadlineMs: 2_000, isRepeatable: true };

/** Reads KEYS small entries at this speed, and returns how many arrived in each page. */
async function readPages(msPerEntry: number): Promise<readonly number[]> {
  const clock = new VirtualClock();
  const pages: number[] = [];
  let left = KEYS;
  const range = async ({ limit }: { readonly limit: number }) => {
    const count = Math.min(limit, left);
    if (count * msPerEntry > TERMS.deadlineMs) throw new Problem('UNAVAILABLE', 'deadline exceeded');
    clock.advance(count * msPerEntry);
    pages.push(count);
    left -= count;
    const kvs = Array(count).fill({ key: Buffer.from('/a'), value: Buffer.from('1') });
    return { header: { revision: '1' }, kvs, more: left > 0 };
  };
  // The cast is safe: `readRange` calls nothing else.
  const etcd = { kv: { range } } as unknown as EtcdConnection;
  const client: Pick<EtcdClient, 'call' | 'clock'> = { clock, call: (_, make) => make(etcd, {}) };
  expect((await readRange(client, TERMS, '/')).entries).toHaveLength(KEYS);
  return pages;
}

it('reads many small entries in few pages', async () => {
  expect((await readPages(0.02)).length).toBeLessThan(10);
});

it('keeps pages small enough for their deadline in a busy replica', async () => {
  expect(Math.max(...(await readPages(1)))).toBeLessThanOrEqual(400);
});
