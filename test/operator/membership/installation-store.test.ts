import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Problem } from '../../../lib/runtime/problem.ts';
import { INSTALLATION_KEY } from '../../../operator/membership/cluster-layout.ts';
import { InstallationStore } from '../../../operator/membership/installation-store.ts';
import { KEY_PREFIX, type Store } from '../../../operator/store/store.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

const KEY = `${KEY_PREFIX}a`;

let keys: MemoryKeys;
let logged: unknown[];

beforeEach(() => {
  [keys, logged] = [new MemoryKeys(), []];
});

/** A replica of the installation `id`. */
function open(id: string, change: Partial<Store> = {}): Store {
  const store = new InstallationStore(
    { ...createMemoryStore(clock, keys), ...change },
    id,
    { ...SILENT, error: (_, fields) => void logged.push(fields?.problem) },
    clock,
  );
  onTestFinished(() => store.close());
  return store;
}

const put = (store: Store, value: string) => store.write([], [{ kind: 'put', key: KEY, value }]);
const stored = (key: string) => keys.read(key).entries[0]?.value;
const remove = (key: string) => keys.write([], [{ kind: 'delete', key }]);
const wait = () => advance(10_000);

describe('a store that belongs to one installation', () => {
  it("accepts that installation's replicas, and rejects a replica that starts concurrently in another", async () => {
    const [first, other, peer] = [open('a'), open('b'), open('a')];
    const seen: string[] = [];
    other.watch(KEY, () => seen.push('other'));
    peer.watch(KEY, () => seen.push('stopped'))();
    peer.watch(KEY, () => seen.push('peer'));
    await put(first, '1');
    for (const call of [put(other, '2'), other.read(KEY), other.lease(5_000, () => undefined)])
      await expect(call).rejects.toThrow('another installation (a): use a separate --etcd-prefix');
    await wait();
    expect([stored(KEY), new Set(seen), logged.length]).toEqual(['1', new Set(['peer']), 1]);
    expect([peer.health.kind, other.health.kind]).toEqual(['well', 'foreign']);
  });

  it('cannot be claimed by a rejected replica while the owning installation restores a backup', async () => {
    const [owner, other] = [open('a'), open('b')];
    await wait();
    await owner.close();
    remove(INSTALLATION_KEY);
    await wait();
    await expect(put(other, '2')).rejects.toThrow('another installation');
    await put(open('a'), '1');
  });

  it('is reclaimed after etcd is emptied, unless another installation claims it first', async () => {
    const store = open('a');
    await put(store, '1');
    remove(INSTALLATION_KEY);
    await wait();
    expect(stored(INSTALLATION_KEY)).toBe('a');
    remove(INSTALLATION_KEY);
    await put(open('b'), '2');
    await wait();
    await expect(put(store, '3')).rejects.toThrow('another installation (b)');
  });

  it('is readable while etcd is too full to store the id, but not while etcd is unresponsive', async () => {
    const failing = (code: 'EXHAUSTED' | 'UNAVAILABLE') => ({
      write: () => Promise.reject(new Problem(code, code)),
    });
    await expect(open('a', failing('EXHAUSTED')).read(KEY)).resolves.toMatchObject({ entries: [] });
    await expect(open('a', failing('UNAVAILABLE')).read(KEY)).rejects.toThrow('UNAVAILABLE');
  });
});
