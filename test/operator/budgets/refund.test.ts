// Lists and refunds incidents, with the commands and the replicas of a control plane.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { listHistory } from '../../../cli/budgets/history.ts';
import { runRefund } from '../../../cli/budgets/refund.ts';
import type { Terminal } from '../../../cli/command/command.ts';
import { toLocalTime } from '../../../cli/terminal/local-time.ts';
import { giveBackId, type WriteOff } from '../../../core/budgets/write-off.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { ReplicaAdmin } from '../../../lib/admin/admin.ts';
import { adminClient } from '../../../lib/admin/client.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { pruneBudgetHistory } from '../../../operator/budgets/budget-pruning.ts';
import { ACTIONS_PREFIX, BudgetRegister } from '../../../operator/budgets/budget-register.ts';
import { userAdmin } from '../../../operator/kube/admin/user-admin.ts';
import { WRITE_OFFS_PREFIX } from '../../../operator/shards/shard-store.ts';
import { readSavedUsage } from '../../../operator/shards/usage-table.ts';
import type { Store } from '../../../operator/store/store.ts';
import { writeOffOf } from '../../core/budgets/write-offs.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type StartOptions } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const POLICIES = ['team', 'other']
  .map(
    (namespace) => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: money, namespace: ${namespace}}
spec: {limits: [{name: each, unit: USD, per: [agent], budget: {limit: "9.00", period: Total}}]}
`,
  )
  .join('---\n');

let world: ControlWorld;
let store: Store;
beforeEach(() => {
  world = new ControlWorld();
  store = createMemoryStore(clock, world.keys);
});
afterEach(() => world.close());

/** Stores the write-offs of one incident, and returns a request to refund it. */
async function writeOff(rows: readonly WriteOff[]) {
  world.keys.write(
    [],
    rows.map((row) => ({ kind: 'put', key: WRITE_OFFS_PREFIX + row.act.id, value: JSON.stringify(row) })),
  );
  const history = await new BudgetRegister(store, clock).history();
  return { incident: history.at(-1)?.incident ?? '', by: 'ann', reason: '' };
}

const many = (count: number, prefix: string, more: Parameters<typeof writeOffOf>[1] = {}): WriteOff[] =>
  Array.from({ length: count }, (_, at) => writeOffOf(`${prefix}${at}`, more));

async function start(options: StartOptions = {}) {
  const replica = await world.start(POLICIES, options);
  const admin = adminClient(new URL(`http://127.0.0.1:${replica.healthPort}`));
  await idle();
  expect((await admin.findBudgets({ limit: '', key: {} })).rules).toHaveLength(2);
  return { replica, admin };
}

/** The cents that were added to a namespace's budget, according to its saved usage. */
async function refundedCents(namespace = 'team'): Promise<number> {
  const saved = await readSavedUsage(store, shardOf({ namespace, policy: 'money' }));
  const own = saved.filter(({ ruleId }) => ruleId.includes(`/${namespace}/`));
  return own.reduce((sum, { extras }) => sum + (extras?.units ?? 0), 0) / 10_000;
}

/** Does what the `giveBack` command of one write-off does. */
async function giveBack(admin: ReplicaAdmin, row: WriteOff) {
  const action = { id: giveBackId(row), bucket: row.act.bucket, by: 'ben', reason: '', atMs: clock.wallMs() };
  await idle();
  const result = await admin.changeBudget({ ...action, kind: 'add', units: row.result.units });
  expect(result.outcome).not.toBe('pending');
  return result;
}

function actorOf(admin: ReplicaAdmin, namespace?: string) {
  const printed: string[] = [];
  const print = (text: string): void => void printed.push(text);
  const terminal = { out: print, err: print, env: {}, size: () => undefined } as unknown as Terminal;
  const toCommand = (words: string): string => `budget ${words}`;
  return { admin, terminal, namespace, by: 'ann', toCommand, take: () => printed.splice(0).join('') };
}

it('an incident is one entry of the history, with one command that refunds all its budgets', async () => {
  const request = await writeOff([...many(150, 'a'), writeOffOf('b', { namespace: 'other' })]);
  const logged: unknown[] = [];
  const { replica, admin } = await start({ log: { ...SILENT, warn: (_, fields) => logged.push(fields) } });
  const actor = actorOf(admin);
  await listHistory(actor, false);
  expect(
    actor.take().replaceAll(request.incident, 'INCIDENT').replace(/ +/g, ' ').split('\n').slice(2),
  ).toEqual([
    `${toLocalTime(0)} flyball write-off other/money/each --agent b 0.01 USD INCIDENT the owner changed`,
    ' team/money/each (150 keys) 1.50 USD',
    'To refund INCIDENT, if no call actually spent it: budget refund INCIDENT',
    '',
  ]);
  expect(await runRefund(actor, request, false)).toBe(0);
  expect(actor.take()).toBe(
    'other/money/each: refunded 0.01 USD to 1 key\nteam/money/each: refunded 1.50 USD to 150 keys\n',
  );
  await listHistory(actor, false);
  expect(actor.take()).toMatch(/ ann +refund +other.*\n +team\/money\/each \(150 keys\) +1.50 USD\n$/);
  await listHistory(actor, true);
  const lines = actor.take().trimEnd().split('\n');
  expect(lines.map((line) => JSON.parse(line).incident)).toEqual(Array(302).fill(request.incident));
  await replica.close();
  expect(logged.filter((fields) => JSON.stringify(fields)?.includes('refund'))).toHaveLength(2);
});

it('skips a key that has been reset since, because the reset has forgiven its write-off', async () => {
  const rows = many(2, 'a');
  const request = await writeOff(rows);
  const { admin } = await start();
  const { bucket } = (rows[0] as WriteOff).act;
  await idle();
  expect(
    (
      await admin.changeBudget({
        kind: 'reset',
        id: 'r',
        bucket,
        by: 'ben',
        reason: '',
        atMs: clock.wallMs(),
      })
    ).outcome,
  ).not.toBe('pending');
  const actor = actorOf(admin);
  expect(await runRefund(actor, request, false)).toBe(0);
  expect(actor.take()).toContain(
    'team/money/each: skipped 0.01 USD to 1 key: the usage has been reset since',
  );
  expect(await refundedCents()).toBe(1);
});

it('refunds a key whose reset was undone', async () => {
  const row = writeOffOf('a');
  const request = await writeOff([row]);
  const action = { bucket: row.act.bucket, by: 'ben', reason: '', atMs: clock.wallMs() };
  for (const act of [
    { ...action, kind: 'reset', id: 'r' },
    { ...action, kind: 'undo', id: 'u', of: 'r' },
  ]) {
    const value = JSON.stringify({ act, result: row.result });
    world.keys.write([], [{ kind: 'put', key: ACTIONS_PREFIX + act.id, value }]);
  }
  const { admin } = await start();
  expect(await admin.refund(request)).toMatchObject([{ outcome: 'done' }]);
  expect(await refundedCents()).toBe(1);
});

it('refunds each write-off once, although commands repeat, overlap and refund single keys', async () => {
  // One key has more write-offs than it remembers actions.
  const rows = [...many(70, 'a', { agent: 'shared' }), ...many(70, 'b')];
  const request = await writeOff(rows);
  const [{ admin: first }, { admin: second }] = [await start(), await start()];
  const [early, racing, late] = [rows[0], rows[139], rows[1]] as [WriteOff, WriteOff, WriteOff];
  await giveBack(first, early);
  await Promise.all([first.refund(request), second.refund(request), giveBack(second, racing)]);
  expect((await giveBack(first, late)).outcome).toBe('repeated');
  expect(await second.refund(request)).toMatchObject([{ outcome: 'repeated', keys: 71, units: 1_400_000 }]);
  expect(await refundedCents()).toBe(140);
});

it('refunds each write-off once after an owner applied some without recording them', async () => {
  const request = await writeOff([...many(70, 'a', { agent: 'shared' }), ...many(70, 'b')]);
  let queued = 0;
  const own = createMemoryStore(clock, world.keys);
  const write: Store['write'] = (conditions, changes) => {
    const isQueue = changes.some(({ kind, key }) => kind === 'put' && key.includes('/asked/'));
    const fails = isQueue ? ++queued > 1 : changes.some(({ key }) => key.startsWith(ACTIONS_PREFIX));
    return fails ? Promise.reject(new Problem('UNAVAILABLE', 'no etcd')) : own.write(conditions, changes);
  };
  const { replica, admin } = await start({ store: { ...own, write } });
  await expect(admin.refund(request)).rejects.toThrow('try again');
  await idle();
  expect(await refundedCents()).toBeGreaterThan(0);
  await replica.close();
  const outcomes = (await (await start()).admin.refund(request)).map(({ outcome }) => outcome);
  expect(outcomes.filter((outcome) => outcome !== 'repeated')).toEqual(['done']);
  expect(await refundedCents()).toBe(140);
});

it('does not refund a write-off whose period has ended or whose budget is gone', async () => {
  const request = await writeOff([
    writeOffOf('a', { periodEndMs: 1 }),
    writeOffOf('b', { namespace: 'gone' }),
    writeOffOf('c'),
  ]);
  const actor = actorOf((await start()).admin);
  expect(await runRefund(actor, request, false)).toBe(1);
  expect(actor.take().split('\n')).toEqual([
    'team/money/each: failed to refund 0.01 USD to 1 key: the budget period has already ended',
    'gone/money/each: failed to refund 0.01 USD to 1 key: this budget is no longer active',
    'team/money/each: refunded 0.01 USD to 1 key',
    '',
  ]);
  await expect(runRefund(actor, { ...request, incident: 'a' }, false)).rejects.toThrow(
    'incident "a" not found',
  );
  expect(await refundedCents()).toBe(1);
});

it("refunds only in the selected namespace and within the user's permissions, under the user's name", async () => {
  const request = await writeOff([writeOffOf('a'), writeOffOf('b', { namespace: 'other' })]);
  const { admin } = await start();
  const { admin: whole } = await world.start(POLICIES);
  await idle();
  expect((await whole.findBudgets({ limit: '', key: {} })).rules).toHaveLength(2);
  const refundAs = (reads: string[], acts: string[]) =>
    userAdmin(whole, { name: 'ben', reads: new Set(reads), acts: new Set(acts) }, clock).refund(request);
  expect(await refundAs(['third'], ['third'])).toEqual([]);
  expect(await refundAs(['team'], [])).toMatchObject([{ outcome: 'denied' }]);
  expect(await admin.refund({ ...request, namespace: 'third' })).toEqual([]);
  expect(await refundAs(['team'], ['team'])).toMatchObject([{ outcome: 'done' }]);
  expect([await refundedCents('team'), await refundedCents('other')]).toEqual([1, 0]);
  expect((await admin.budgetHistory()).at(-1)?.act.by).toBe('ben');
  const actor = actorOf(admin, 'other');
  await listHistory(actor, false);
  expect(actor.take()).toContain(`budget refund ${request.incident} -n other\n`);
});

it('a large incident and its refund displace no other history, and are deleted together with a warning', async () => {
  const warnings: unknown[] = [];
  const prune = async (): Promise<number> => {
    await pruneBudgetHistory(store, 100, { ...SILENT, warn: (_, fields) => warnings.push(fields) });
    return (await admin.budgetHistory()).length;
  };
  const { admin } = await start();
  await writeOff([writeOffOf('small', { cause: 'sidecar-lost' })]);
  await giveBack(admin, writeOffOf('manual'));
  await admin.refund(await writeOff(many(250, 'a')));
  expect([await prune(), warnings]).toEqual([2 + 2 * 250, []]);
  await writeOff(many(200, 'b', { atMs: 1e6 }));
  expect([await prune(), warnings]).toEqual([2 + 200, [{ count: 250 }]]);
});
