import { beforeEach, describe, expect, it } from 'vitest';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { claimKey } from '../../../operator/membership/cluster-layout.ts';
import { Ownership } from '../../../operator/shards/ownership.ts';
import { UsageTable } from '../../../operator/shards/usage-table.ts';
import type { Store } from '../../../operator/store/store.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const SHARD = 7;

function recordOf(user: string, used: number, periodEndMs = Number.POSITIVE_INFINITY): UsageRecord {
  const key = ['trusted', '', user];
  return { ruleId: 'r', kind: 'key', key, payer: '', used, wallMs: 5, mostAllowed: 10, periodEndMs };
}

let keys: MemoryKeys;
let store: Store;
beforeEach(() => {
  keys = new MemoryKeys();
  store = createMemoryStore(createClock(), keys);
});

/** Takes the shard from its current owner. */
function own(through = store): UsageTable {
  keys.write([], [{ kind: 'delete', key: claimKey(SHARD) }]);
  const written = keys.write([], [{ kind: 'put', key: claimKey(SHARD), value: '' }]);
  if (written.kind === 'conflict') throw new Error('not written');
  return new UsageTable(through, new Ownership(SHARD, written.revision));
}

const byUser = (records: readonly UsageRecord[]): Record<string, number> =>
  Object.fromEntries(records.map(({ key, used }) => [key[2], used]));

describe("a shard's saved usage", () => {
  it('is loaded by the next owner', async () => {
    const [ann, bob] = [recordOf('ann', 3), recordOf('bob', 4, 99)];
    const table = own();
    await table.save({ forgotten: [], records: [ann, bob] });
    await table.save({ forgotten: [ann], records: [{ ...bob, used: 5 }] });
    const saved = [{ ...bob, used: 5 }];
    expect(await own().load(9)).toEqual({ saved, isFirst: false });
  });

  it('adds up the spellings of a tool once, with their top-ups and without past periods', async () => {
    const of = (tool: string, used: number, endMs = 99) => ({
      ...recordOf(tool, used, endMs),
      ruleId: 'RateLimitPolicy/team/policy/each/ToolCalls/tool/Day',
    });
    const extras = { units: 2, resetUnits: 0, fromMs: 0, entries: [] };
    const records = [
      { ...of('Bash', 3), extras },
      { ...of('bash', 4), extras },
      of('BASH', 9, 4),
      of('Read', 1),
    ];
    await own().save({ forgotten: [], records });
    for (const table of [own, own]) {
      const { saved } = await table().load(9);
      expect([saved.length, byUser(saved)]).toEqual([2, { bash: 7, read: 1 }]);
      expect(saved.find(({ used }) => used === 7)?.extras?.units).toBe(4);
    }
  });

  it('is marked as never owned only on the first load', async () => {
    expect(await own().load(9)).toEqual({ saved: [], isFirst: true });
    expect(await own().load(9)).toEqual({ saved: [], isFirst: false });
  });

  it('is handed over only to the next owner, timestamped with the load time', async () => {
    const [ann, bob, cid] = [recordOf('ann', 3), recordOf('bob', 4, 0), recordOf('cid', 5, 0)];
    const former = own();
    await former.save({ forgotten: [], records: [ann] });
    await former.handOver([bob, cid]);
    const handedOver = [
      { ...bob, wallMs: 9 },
      { ...cid, wallMs: 9 },
    ];
    expect(await own().load(9)).toEqual({ saved: [ann], isFirst: false, handedOver });
    expect(await own().load(9)).toEqual({ saved: [ann], isFirst: false });
  });

  it('can be handed over with no additional usage records', async () => {
    await own().handOver([]);
    expect(await own().load(9)).toEqual({ saved: [], isFirst: false, handedOver: [] });
  });

  it('is not loaded by a new owner that fails to record its takeover', async () => {
    await own().handOver([recordOf('ann', 3, 0)]);
    const write = (): Promise<never> => Promise.reject(new Problem('UNAVAILABLE', 'no answer'));
    await expect(own({ ...store, write }).load(9)).rejects.toThrow('no answer');
  });

  it('is not handed over by a former owner', async () => {
    const former = own();
    own();
    await expect(former.handOver([])).rejects.toThrow(/another replica has taken over writing/);
    expect((await own().load(9)).handedOver).toBeUndefined();
  });

  it('is saved when a key is deleted and reused in one step', async () => {
    const table = own();
    await table.save({ forgotten: [recordOf('ann', 3)], records: [recordOf('ann', 1)] });
    expect(byUser((await own().load(9)).saved)).toEqual({ ann: 1 });
  });

  it('can span several writes', async () => {
    const records = Array.from({ length: 300 }, (_, i) => recordOf(`user ${i}`, i));
    await own().save({ forgotten: [], records });
    expect(byUser((await own().load(9)).saved)).toEqual(byUser(records));
  });

  it('is saved exactly at shutdown for a bounded number of keys, smallest limits first', async () => {
    const many = Array.from({ length: 33_000 }, (_, i) => recordOf(`user ${i}`, 1));
    const table = own();
    await table.save({ forgotten: [], records: [recordOf('user 32999', 2)] });
    await table.saveLast({ forgotten: [], records: [...many, { ...recordOf('team', 7), ruleId: 'few' }] });
    const used = byUser((await own().load(9)).saved);
    expect([used.team, used['user 0'], used['user 32999']]).toEqual([7, 1, 2]);
  });

  it('is handed over completely or not at all', async () => {
    await own().handOver(Array.from({ length: 20_000 }, (_, i) => recordOf(`user ${i}`, 1)));
    expect((await own().load(9)).handedOver).toBeUndefined();
  });

  it('cannot be modified by a former owner', async () => {
    const former = own();
    await own().save({ forgotten: [], records: [recordOf('ann', 3)] });
    await expect(former.save({ forgotten: [], records: [recordOf('ann', 1)] })).rejects.toThrow(
      /another replica has taken over writing/,
    );
    expect(byUser((await own().load(9)).saved)).toEqual({ ann: 3 });
  });

  it('is not rolled back by an abandoned write that lands late', async () => {
    const late: (() => void)[] = [];
    let isSilent = false;
    const table = own({
      ...store,
      write: async (conditions, changes) => {
        if (!isSilent) return store.write(conditions, changes);
        late.push(() => keys.write(conditions, changes));
        throw new Error('no answer');
      },
    });
    await table.save({ forgotten: [], records: [recordOf('ann', 1)] });
    isSilent = true;
    await expect(table.save({ forgotten: [], records: [recordOf('ann', 2)] })).rejects.toThrow();
    isSilent = false;
    await table.save({ forgotten: [], records: [recordOf('ann', 3)] });
    for (const write of late) write();
    expect(byUser((await own().load(9)).saved)).toEqual({ ann: 3 });
  });

  it.each([
    ['happened', true],
    ['was lost', false],
  ])('is saved even if a write gets no response (the write %s)', async (_, happens) => {
    let writes = 0;
    const table = own({
      ...store,
      write: async (conditions, changes) => {
        writes += 1;
        if (writes > 1) return store.write(conditions, changes);
        if (happens) await store.write(conditions, changes);
        throw new Problem('UNAVAILABLE', 'no answer');
      },
    });
    await table.save({ forgotten: [], records: [recordOf('ann', 1)] });
    expect(byUser((await own().load(9)).saved)).toEqual({ ann: 1 });
  });

  it('is still saved after a write that succeeded without a response', async () => {
    let isAnswered = false;
    const table = own({
      ...store,
      write: async (conditions, changes) => {
        const written = await store.write(conditions, changes);
        if (isAnswered) return written;
        throw new Error('no answer');
      },
    });
    await expect(table.save({ forgotten: [], records: [recordOf('ann', 1)] })).rejects.toThrow();
    isAnswered = true;
    await table.save({ forgotten: [], records: [recordOf('ann', 2)] });
    expect(byUser((await own().load(9)).saved)).toEqual({ ann: 2 });
  });

  it.each([
    '',
    '{}',
    '{"ruleId":"r","kind":"key","key":["a"],"payer":"","used":-1,"wallMs":1,"mostAllowed":1}',
  ])('is rejected if another writer stored %j in it', async (value) => {
    keys.write([], [{ kind: 'put', key: '/flyball/v1/use/07/buckets/x', value }]);
    await expect(own().load(9)).rejects.toThrow(
      /07\/buckets\/x in etcd has a value that flyball did not write/,
    );
  });
});
