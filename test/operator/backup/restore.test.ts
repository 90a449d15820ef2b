import { beforeEach, describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { type Backup, formatBackup, parseBackup, takeBackup } from '../../../operator/backup/backup.ts';
import { type RestoreOptions, restore } from '../../../operator/backup/restore.ts';
import { COUNTERS_KEY } from '../../../operator/history/history-layout.ts';
import { foldJournal } from '../../../operator/history/journal-fold.ts';
import { UsageIntake } from '../../../operator/history/replica-history.ts';
import { StoredHistory } from '../../../operator/history/stored-history.ts';
import {
  CLAIMS,
  CLUSTER_PREFIX,
  claimKey,
  memberKey,
  readCluster,
} from '../../../operator/membership/cluster-layout.ts';
import { entriesOf, readAuditLog, verifyAuditLog } from '../../../operator/registry/audit-log.ts';
import { readDocuments } from '../../../operator/registry/policy-document.ts';
import { Registry } from '../../../operator/registry/registry.ts';
import { auditKey } from '../../../operator/registry/registry-layout.ts';
import { Ownership } from '../../../operator/shards/ownership.ts';
import { readSavedUsage, UsageTable } from '../../../operator/shards/usage-table.ts';
import { toOwnersMessage } from '../../../operator/sidecars/owners-message.ts';
import { KEY_PREFIX, type Store } from '../../../operator/store/store.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { EVER, START_MS, sumOf } from '../history/sample-sums.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const POLICY = JSON.stringify({
  apiVersion: 'flyball.dev/v1alpha1',
  kind: 'RateLimitPolicy',
  metadata: { name: 'test' },
  spec: {
    limits: [
      { name: 'all', unit: 'Requests', budget: { limit: 1_000, period: 'Day' } },
      { name: 'each', per: ['user'], unit: 'Requests', budget: { limit: 100, period: 'Day' } },
    ],
  },
});

const clock = useVirtualTime();
let lost: Store;
let store: Store;

const publish = (into: Store) =>
  new Registry(into, clock).publish({ documents: readDocuments([POLICY]), by: 'ann', conditions: [] });
const put = (into: Store, key: string, value: string) => into.write([], [{ kind: 'put', key, value }]);
const save = async (): Promise<Backup> =>
  parseBackup(formatBackup(await takeBackup(lost, clock.wallMs())), 'file');
const restoreFrom = (from: Backup, more: Partial<RestoreOptions> = {}) =>
  restore({ store, clock, from, spentPercent: 10, by: 'bob', patienceMs: 0, ...more });

/** A store whose writes fail after the first `writes`. */
function breaking(inner: Store, writes: number): Store {
  let left = writes;
  return {
    ...inner,
    write: (...words) => (left-- > 0 ? inner.write(...words) : Promise.reject(new Error('cut off'))),
  };
}

beforeEach(async () => {
  clock.setWall(START_MS);
  [lost, store] = [createMemoryStore(clock), createMemoryStore(clock)];
  await publish(lost);
});

describe('a backup', () => {
  it('is refused for an empty etcd, so that it cannot replace a good file', async () => {
    await expect(takeBackup(store, clock.wallMs())).rejects.toMatchObject({ code: 'NOT_FOUND' });
  });

  it('is not taken until a restore has finished, because it would lack stops and usage', async () => {
    const backup = await save();
    await expect(restoreFrom(backup, { store: breaking(store, 3) })).rejects.toThrow('cut off');
    await expect(takeBackup(store, clock.wallMs())).rejects.toThrow(
      'a restore is running or was interrupted',
    );
    await restoreFrom(backup);
    await expect(takeBackup(store, clock.wallMs())).resolves.toMatchObject({ takenMs: clock.wallMs() });
  });

  it.each([
    [
      'truncated',
      (text: string) => text.slice(0, text.trimEnd().lastIndexOf('\n')),
      'truncated or was modified',
    ],
    ['edited', (text: string) => text.replace('1000', '9000'), 'truncated or was modified'],
    ['not a backup file', () => 'hello', 'is not a backup'],
  ])('is rejected when it is %s', async (_, damage, problem) => {
    const text = damage(formatBackup(await save()));
    expect(() => parseBackup(text, 'file')).toThrow(problem);
  });
});

describe('a restore', () => {
  it("changes nothing while a replica is running or if the backup's audit log is corrupt", async () => {
    const good = await save();
    await put(lost, auditKey(1), '{}');
    await expect(restoreFrom(await save())).rejects.toThrow('is corrupt');
    await put(store, memberKey('a'), '{"address":"a:1"}');
    await expect(restoreFrom(good)).rejects.toThrow('stop it first');
    expect((await store.read(KEY_PREFIX)).entries).toHaveLength(1);
  });

  it('blocks shard ownership if interrupted, and can be retried', async () => {
    const backup = await save();
    const holders = async (): Promise<number> => readCluster(await store.read(CLUSTER_PREFIX)).holders.size;
    await expect(restoreFrom(backup, { store: breaking(store, 3) })).rejects.toThrow('cut off');
    expect(await holders()).toBe(CLAIMS.length);
    await restoreFrom(backup);
    expect(await holders()).toBe(0);
    expect(verifyAuditLog(await readAuditLog(store))).toMatchObject({ kind: 'unbroken', entries: 2 });
  });

  it('continues with higher revisions than the sidecars have seen, even if the same backup is restored again', async () => {
    const backup = await save();
    let last = { policies: 1_000_000, owners: 1_000_000_000n };
    for (const _ of [1, 2]) {
      store = createMemoryStore(clock);
      clock.skip(1_000);
      await restoreFrom(backup);
      const published = await publish(store);
      const policies = published.kind === 'published' ? published.revision : 0;
      const owners = toOwnersMessage(readCluster(await store.read(CLUSTER_PREFIX))).revision;
      expect([policies > last.policies, owners > last.owners]).toEqual([true, true]);
      last = { policies, owners };
    }
    expect(await publish(store)).toMatchObject({ kind: 'unchanged' });
  });

  it('records the gap in a tamper-evident audit entry', async () => {
    const backup = await save();
    clock.skip(HOUR_MS);
    await restoreFrom(backup);
    await publish(store);
    const lines = await readAuditLog(store);
    expect(verifyAuditLog(lines)).toMatchObject({ kind: 'unbroken', entries: 3 });
    expect(entriesOf(lines)[1]).toMatchObject({
      by: 'bob',
      at: '2026-03-02T01:00:00.000Z',
      gap: { since: '2026-03-02T00:00:00.000Z', spentPercent: 10 },
    });
    expect(verifyAuditLog(lines.toSpliced(1, 1))).toMatchObject({
      problem: expect.stringContaining('entry 2 is missing'),
    });
  });

  it.each([
    ['the same period', HOUR_MS, { all: 375, 'each ann': 52, 'each bob': 100, 'each eve': 130 }],
    ['the next period', DAY_MS, { all: 375, 'each ann': 38, 'each bob': 38, 'each eve': 60 }],
  ])(
    'charges the stated amount and any shares that sidecars may have leased, when the restore runs in %s',
    async (_, laterMs, expected) => {
      const claim = await put(lost, claimKey(SHARD), '');
      const records = Object.entries({ ann: 20, bob: 95, eve: 130 }).map(
        ([user, used]): UsageRecord => ({
          ruleId: 'RateLimitPolicy/default/test/each/Requests/user/Day',
          kind: 'key',
          payer: '',
          key: ['trusted', user, user],
          used,
          wallMs: clock.wallMs(),
          mostAllowed: 100,
          periodEndMs: START_MS + DAY_MS,
        }),
      );
      const epoch = claim.kind === 'written' ? claim.revision : 0;
      await new UsageTable(lost, new Ownership(SHARD, epoch)).save({ forgotten: [], records });
      const backup = await save();
      clock.skip(laterMs);
      await restoreFrom(backup);
      const saved = await readSavedUsage(store, SHARD);
      const used = saved.map(({ ruleId, key, used }) => [`${ruleId.split('/')[3]} ${key[1]}`.trim(), used]);
      expect(Object.fromEntries(used)).toEqual(expected);
      expect(saved.map(({ periodEndMs }) => periodEndMs > clock.wallMs())).not.toContain(false);
    },
  );

  const chunk = { holder: 'h', periodEndMs: START_MS + DAY_MS, leasedTotal: 50, returned: 0, most: 50 };
  it.each([
    ["discards a cluster's leased chunk", 'AllClusters', { chunk }, []],
    ['keeps the usage if the scope has changed to one cluster', 'Cluster', { chunk, used: 950 }, [1_000]],
    [
      'adds only the percentage at a hub',
      'AllClusters',
      { accounts: [{ ...chunk, cluster: 'eu', leasedBefore: 0, spent: 0 }] },
      [150],
    ],
  ])('for a multi-cluster budget, %s', async (_, scope, totals, expected) => {
    const documents = readDocuments([POLICY.replace('"Day"', `"Day","scope":"${scope}"`)]);
    await new Registry(lost, clock).publish({ documents, by: 'ann', conditions: [] });
    const claim = await put(lost, claimKey(SHARD), '');
    const name = {
      ruleId: 'RateLimitPolicy/default/test/all/Requests//Day',
      kind: 'key',
      payer: '',
      key: ['trusted', ''],
    } as const;
    const record = {
      ...name,
      used: 50,
      wallMs: clock.wallMs(),
      mostAllowed: 1_000,
      periodEndMs: chunk.periodEndMs,
      ...totals,
    };
    const epoch = claim.kind === 'written' ? claim.revision : 0;
    await new UsageTable(lost, new Ownership(SHARD, epoch)).save({ forgotten: [], records: [record] });
    await restoreFrom(await save());
    expect((await readSavedUsage(store, SHARD)).map(({ used }) => used)).toEqual(expected);
  });

  it('drops the usage counters, so that Prometheus sees new series instead of a decrease', async () => {
    await lost.write([], [{ kind: 'put', key: COUNTERS_KEY, value: '' }]);
    await restoreFrom(await save());
    expect((await store.read(COUNTERS_KEY)).entries).toEqual([]);
  });

  it('counts each call in the usage history once, even if the backup was taken during a compaction', async () => {
    const intake = new UsageIntake(lost, clock);
    const report = async (seq: number): Promise<void> => {
      const sums = [sumOf(), sumOf({ hourMs: START_MS - HOUR_MS })];
      intake.enqueue({ namespace: 'team', instance: 'one' }, { seq, sums }, () => undefined);
      await intake.write();
    };
    for (let other = 0; other < 500; other++) await put(lost, 'other', '');
    for (const seq of [1, 2]) await report(seq);
    await expect(foldJournal(breaking(lost, 1), clock.wallMs())).rejects.toThrow('cut off');
    await report(3);
    await restoreFrom(await save());
    expect(await new StoredHistory(store).query({ ...EVER, by: [] })).toMatchObject([{ calls: 6 }]);
  });
});
