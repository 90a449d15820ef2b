// Contract tests that every store implementation must pass.

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  MAX_WRITE_CHANGES,
  type Reading,
  type Store,
  type StoreLease,
  type StoreUpdate,
} from '../../../operator/store/store.ts';
import { until } from '../../sidecar/until.ts';
import type { StoreWorld } from './store-worlds.ts';
import { WatchLog } from './watch-log.ts';

/** Longer than any stall of this process. */
const TTL_MS = 5_000;

/** Runs the contract on the stores of a world. Each test has its own key prefix. */
export function describeStore(name: string, create: () => Promise<StoreWorld>): void {
  describe(`${name} store contract`, () => {
    let world: StoreWorld;
    let folders = 0;
    beforeAll(async () => {
      world = await create();
    });
    afterAll(() => world.close());

    const open = (): Store => {
      const store = world.connect();
      onTestFinished(() => store.close());
      return store;
    };
    const keys = (): ((name: string) => string) => {
      const folder = `/test/${++folders}/`;
      return (key) => folder + key;
    };
    const put = async (store: Store, key: string, value: string, lease?: StoreLease): Promise<number> => {
      const written = await store.write([], [{ kind: 'put', key, value, ...(lease && { lease }) }]);
      if (written.kind === 'conflict') throw new Error('a write without conditions met a conflict');
      return written.revision;
    };
    const valuesOf = ({ entries }: Reading): string[] => entries.map(({ value }) => value);

    it('lists the entries under a prefix by key, with their revisions', async () => {
      const [store, key] = [open(), keys()];
      const first = await put(store, key('b'), 'old');
      const second = await put(store, key('a'), 'ä');
      const third = await put(store, key('b'), 'new');
      expect([second, third]).toEqual([first + 1, first + 2]);
      const reading = await store.read(key(''));
      expect(reading.revision).toBeGreaterThanOrEqual(third);
      expect(reading.entries).toEqual([
        { key: key('a'), value: 'ä', createRevision: second, modRevision: second },
        { key: key('b'), value: 'new', createRevision: first, modRevision: third },
      ]);
      expect((await store.read(key('c'))).entries).toEqual([]);
    });

    it('writes all changes at one revision, or none', async () => {
      const [store, key] = [open(), keys()];
      const modRevision = await put(store, key('a'), '1');
      const changes = [
        { kind: 'put', key: key('b'), value: '2' },
        { kind: 'delete', key: key('a') },
      ] as const;
      for (const wrong of [
        { kind: 'absent', key: key('a') },
        { kind: 'unchanged', key: key('a'), modRevision: modRevision - 1 },
        { kind: 'unchanged', key: key('b'), modRevision },
      ] as const) {
        const right = { kind: 'unchanged', key: key('a'), modRevision } as const;
        expect(await store.write([right, wrong], changes)).toEqual({ kind: 'conflict' });
      }
      expect(valuesOf(await store.read(key('')))).toEqual(['1']);
      const written = await store.write(
        [
          { kind: 'unchanged', key: key('a'), modRevision },
          { kind: 'absent', key: key('b') },
        ],
        changes,
      );
      expect(written).toEqual({ kind: 'written', revision: modRevision + 1 });
      expect((await store.read(key(''))).entries).toMatchObject([
        { key: key('b'), modRevision: modRevision + 1 },
      ]);
    });

    it('accepts only one of many concurrent conditional writes', async () => {
      const [stores, key] = [[open(), open()], keys()];
      const writers = Array.from({ length: 20 }, (_, i) => String(i));
      const results = await Promise.all(
        writers.map((value, i) =>
          (stores[i % 2] as Store).write(
            [{ kind: 'absent', key: key('claim') }],
            [{ kind: 'put', key: key('claim'), value }],
          ),
        ),
      );
      const winners = writers.filter((_, i) => results[i]?.kind === 'written');
      expect(winners).toHaveLength(1);
      expect(valuesOf(await open().read(key('')))).toEqual(winners);
    });

    it('rejects an oversized write with an explanation', async () => {
      const [store, key] = [open(), keys()];
      await expect(put(store, key('large'), 'x'.repeat(2 * 2 ** 20))).rejects.toMatchObject({
        code: 'TOO_LARGE',
      });
      const many = (count: number) =>
        Array.from({ length: count }, (_, i) => ({ kind: 'put', key: key(`${i}`), value: '' }) as const);
      await expect(store.write([], many(MAX_WRITE_CHANGES + 1))).rejects.toMatchObject({ code: 'TOO_LARGE' });
      expect((await store.read(key(''))).entries).toEqual([]);
      expect(await store.write([], many(MAX_WRITE_CHANGES))).toMatchObject({ kind: 'written' });
    });

    it('sends watchers the initial state and every change under the prefix', async () => {
      const [store, other, key, elsewhere] = [open(), open(), keys(), keys()];
      await put(store, key('a'), '1');
      const seen = new WatchLog<Reading>();
      onTestFinished(store.watch(key(''), seen.record));
      expect(seen.all).toEqual([]);
      await seen.received(1);
      await put(other, key('b'), '2');
      await seen.received(2);
      await put(other, elsewhere('c'), '3');
      await other.write([], [{ kind: 'delete', key: key('a') }]);
      await seen.received(3);
      expect(seen.all.map(valuesOf)).toEqual([['1'], ['1', '2'], ['2']]);
      expect(seen.all.at(-1)).toEqual(await store.read(key('')));
    });

    it('always delivers the latest state to watchers', async () => {
      const [store, other, key] = [open(), open(), keys()];
      const seen = new WatchLog<Reading>();
      onTestFinished(store.watch(key(''), seen.record));
      // These writes may arrive in any order.
      const writes = Array.from({ length: 200 }, (_, i) => put(other, key(`${i % 7}`), String(i)));
      const last = Math.max(...(await Promise.all(writes)));
      await seen.reached((reading) => reading.revision >= last);
      expect(seen.all.at(-1)?.entries).toEqual((await other.read(key(''))).entries);
      expect(seen.all.map(({ revision }) => revision)).toEqual(
        seen.all.map(({ revision }) => revision).toSorted((a, b) => a - b),
      );
    });

    it('sends the initial keys as one update, and then only the keys that change', async () => {
      const [store, other, key] = [open(), open(), keys()];
      await put(store, key('a'), '1');
      await put(store, key('b'), '2');
      const seen = new WatchLog<StoreUpdate>();
      onTestFinished(store.watchUpdates(key(''), seen.record));
      await seen.received(1);
      await other.write(
        [],
        [
          { kind: 'delete', key: key('a') },
          { kind: 'put', key: key('c'), value: '3' },
        ],
      );
      await seen.received(2);
      expect(seen.all.map((update) => [update.isComplete, valuesOf(update), update.deleted])).toEqual([
        [true, ['1', '2'], []],
        [false, ['3'], [key('a')]],
      ]);
    });

    it('keeps the keys of a lease until it is revoked', async () => {
      const [store, key] = [open(), keys()];
      const lost: string[] = [];
      const lease = await store.lease(TTL_MS, () => lost.push('lease'));
      await put(store, key('mine'), '1', lease);
      await put(store, key('freed'), '2', lease);
      await put(store, key('freed'), '3');
      expect(lease.safeUntilMs).toBeGreaterThan(0);
      const before = lease.safeUntilMs;
      await until(
        () => lease.safeUntilMs,
        (safeUntilMs) => safeUntilMs > before + TTL_MS,
      );
      expect(valuesOf(await store.read(key('')))).toEqual(['3', '1']);
      await lease.revoke();
      expect(valuesOf(await store.read(key('')))).toEqual(['3']);
      expect([lease.safeUntilMs, lost]).toEqual([0, []]);
      expect(await store.write([], [{ kind: 'put', key: key('late'), value: '', lease }])).toEqual({
        kind: 'conflict',
      });
    });

    it('reports a lost lease', async () => {
      const [store, key] = [open(), keys()];
      const losses = new WatchLog<void>();
      const lease = await store.lease(TTL_MS, losses.record);
      await put(store, key('mine'), '1', lease);
      await world.endLease(lease.id);
      await losses.received(1);
      expect(lease.safeUntilMs).toBe(0);
      expect((await store.read(key(''))).entries).toEqual([]);
      await lease.revoke();
      expect(losses.all).toHaveLength(1);
    });

    it('lets the leases of a closed store expire', async () => {
      const [store, other, key] = [open(), open(), keys()];
      await put(store, key('mine'), '1', await store.lease(TTL_MS, () => undefined));
      await store.close();
      expect((await other.read(key(''))).entries).toHaveLength(1);
      const seen = new WatchLog<Reading>();
      onTestFinished(other.watch(key(''), seen.record));
      await seen.reached(({ entries }) => entries.length === 0);
    });

    it('performs no operations after it is closed', async () => {
      const [store, other, key] = [open(), open(), keys()];
      let calls = 0;
      store.watch(key(''), () => calls++);
      const stop = other.watch(key(''), () => calls++);
      stop();
      await store.close();
      await put(other, key('a'), '1');
      await expect(store.read(key(''))).rejects.toMatchObject({ code: 'UNAVAILABLE' });
      await expect(store.write([], [])).rejects.toMatchObject({ code: 'UNAVAILABLE' });
      await expect(store.lease(TTL_MS, () => undefined)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
      await store.close();
      expect(() => store.watch(key(''), () => calls++)).toThrow('closed');
      expect(calls).toBe(0);
    });
  });
}
