// Checks that data stored by version 0.1 still loads. That version wrote `released/`, which is never regenerated.
// `etcd.jsonl` has the keys and values of its registry and one shard, and `use.db` is from a state folder. Both contain
// the policy `kept`.

import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { BudgetResult } from '../../core/budgets/budget-action.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { entriesOf, readAuditLog, verifyAuditLog } from '../../operator/registry/audit-log.ts';
import { listUsage, withUsageFile } from '../../sidecar/state/usage/usage-list.ts';
import { toRow, UPSERT } from '../../sidecar/state/usage/usage-rows.ts';
import { budgetAct } from '../core/budgets/actions.ts';
import { ControlWorld } from '../operator/control-world.ts';
import { createMemoryStore } from '../operator/store/memory-store.ts';
import { callMany, startControlled } from '../sidecar/control/controlled.ts';
import { type Governed, startGoverned } from '../sidecar/governed.ts';
import { temporaryFolder } from '../temporary-folder.ts';
import { idle, useVirtualTime } from '../time/virtual-time.ts';

const clock = useVirtualTime();

const ETCD = readFileSync(new URL('released/etcd.jsonl', import.meta.url), 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line) as [key: string, value: string]);

/** The documents of the second revision, which has lowered a budget from 100 calls to 90. */
const DOCUMENTS = ETCD.filter(([key]) => key.includes('/documents/') && !key.includes('/kept/c01f')).map(
  ([, document]) => document,
);
const KEPT = DOCUMENTS.filter((document) => document.includes('"name":"kept"')).join();

const workload = { tenant: 'default', agent: 'kept' };

async function startOnReleased() {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const store = createMemoryStore(clock, world.keys);
  await store.write(
    [],
    ETCD.map(([key, value]) => ({ kind: 'put', key, value })),
  );
  return { store, replica: await world.start(DOCUMENTS.join('\n---\n'), { store }) };
}

async function allowedOf(sidecar: Governed, calls: number): Promise<number> {
  return (await callMany(sidecar, calls)).filter((status) => status === 200).length;
}

const BUCKET = {
  ruleId: 'RateLimitPolicy/default/kept/calls/Requests/agent/Total',
  kind: 'key',
  key: ['trusted', '', 'kept'],
  payer: '',
} as const;

describe('etcd data from the released version', () => {
  it('keeps its policies, revision and an unbroken audit log', async () => {
    const { store, replica } = await startOnReleased();
    await idle();
    const view = await replica.view();
    expect(view.publisher).toBe(replica.name);
    expect(view.policies).toMatchObject({ revision: 2, lineage: '78049b88-80b0-4446-b609-c42a9f9a603f' });
    replica.edit(KEPT);
    await idle();
    expect((await replica.view()).policies?.revision).toBe(3);
    const log = await readAuditLog(store);
    expect(verifyAuditLog(log)).toMatchObject({ kind: 'unbroken', entries: 3 });
    expect(entriesOf(log).map(({ changes }) => changes.length)).toEqual([6, 1, 5]);
  });

  it('keeps the 40 unused calls of a 90-call budget', async () => {
    const { replica } = await startOnReleased();
    replica.edit(KEPT);
    await idle();
    expect((await replica.view()).policies?.revision).toBe(3);
    expect(await allowedOf(await startControlled([replica.address], { workload }), 45)).toBe(40);
  });

  it('accepts a top-up', async () => {
    const { replica } = await startOnReleased();
    const query = new URLSearchParams({ act: JSON.stringify(budgetAct(BUCKET, { kind: 'add', units: 5 })) });
    const url = `http://127.0.0.1:${replica.healthPort}/v1/budget?${query}`;
    await idle();
    const result = (await (await fetch(url, { method: 'POST' })).json()) as BudgetResult;
    expect(result.outcome).not.toBe('pending');
    expect(result).toMatchObject({ limit: 90, extra: 5, spent: 50, left: 45 });
  });
});

it('a state folder from the released version keeps the 27 unused calls of a 90-call budget', async () => {
  const state = temporaryFolder();
  copyFileSync(new URL('released/use.db', import.meta.url), join(state, 'use.db'));
  const sidecar = await startGoverned({ policies: KEPT, workload, settings: { state } });
  onTestFinished(() => sidecar.close());
  expect(await allowedOf(sidecar, 30)).toBe(27);
});

it('a state folder stays writable by the released version after this version saves top-ups and idle times in it', () => {
  const state = temporaryFolder();
  copyFileSync(new URL('released/use.db', import.meta.url), join(state, 'use.db'));
  const load = (): UsageRecord | undefined => listUsage(state).find(({ ruleId }) => ruleId === BUCKET.ruleId);
  const before = load() as UsageRecord;
  expect(before).toMatchObject({ ...BUCKET, used: 63 });
  const extras = { units: 5, resetUnits: 0, fromMs: 0, entries: [] };
  const record = { ...before, extras, idleEnd: { afterMs: 60_000, atMs: before.wallMs + 60_000 } };
  withUsageFile(state, 'write', (file) => file.inTransaction(() => file.run(UPSERT, ...toRow(record))));
  expect(load()).toEqual(record);

  // Check what the released version reads, and the columns that it writes.
  const database = new DatabaseSync(join(state, 'use.db'));
  expect(database.prepare('PRAGMA user_version').get()).toEqual({ user_version: 1 });
  database.exec(`
    INSERT INTO bucket_use (rule_id, kind, key, payer, used, wall_ms, most_allowed, period_end_ms)
    SELECT rule_id, kind, key, payer, used + 1, wall_ms + 1, most_allowed, period_end_ms FROM bucket_use WHERE true
    ON CONFLICT DO UPDATE SET used = excluded.used, wall_ms = excluded.wall_ms`);
  database.close();
  expect(load()).toEqual({ ...before, used: 64, wallMs: before.wallMs + 1, extras });
});
