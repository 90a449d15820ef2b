// A new or edited budget starts from the usage history.

import { copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { acceptLoss, STATE_FILES } from '../../../cli/accept-loss/state-files.ts';
import { copyAgentUsage } from '../../../sidecar/state/usage/agent-usage.ts';
import { changeSavedUsage, listUsage } from '../../../sidecar/state/usage/usage-list.ts';
import { createMachine, limitOf } from './machine.ts';

const ALL = undefined;
const budgetOf = (period: string, more = '', name?: string) =>
  limitOf(`${more}budget: {limit: 5, period: ${period}}`, name);
const DAILY = budgetOf('Day');
const FAST_RATE = limitOf('rates: [{limit: 99, window: 1s}]');

async function acceptLosses(folder: string): Promise<void> {
  for (const file of STATE_FILES) await acceptLoss(folder, file, '.lost');
}

it.each([
  ['its period is edited', DAILY, budgetOf('Month')],
  ['its period becomes Total', DAILY, budgetOf('Total')],
  ['it is renamed', DAILY, budgetOf('Day', '', 'other')],
  ['it gets a key', DAILY, budgetOf('Day', 'per: [agent], ')],
  ['it begins to match those calls', budgetOf('Day', 'match: {models: [claude-*]}, '), DAILY],
  ['it is new', FAST_RATE, DAILY],
  [
    'it leaves Shadow mode with a higher limit',
    limitOf('mode: Shadow, budget: {limit: 1, period: Day}'),
    DAILY,
  ],
])('a budget counts the three earlier calls after %s', async (_, before, after) => {
  const { spend } = createMachine();
  expect(await spend(3, 'shop', [before])).toBe(3);
  expect([await spend(1, 'shop', [after]), await spend(ALL, 'shop')]).toEqual([1, 1]);
});

it('counts the calls that were made while a budget was removed', async () => {
  const { spend } = createMachine();
  await spend(1, 'shop', [DAILY]);
  await spend(2, 'shop', [FAST_RATE]);
  expect(await spend(ALL, 'shop', [DAILY])).toBe(2);
});

it('carries the usage of a renamed budget that the history lacks', async () => {
  const { spend, userFolder } = createMachine();
  await spend(3, 'shop', [DAILY]);
  rmSync(join(userFolder, 'usage.db'));
  await acceptLosses(userFolder);
  expect(await spend(ALL, 'shop', [budgetOf('Day', '', 'other')])).toBe(2);
});

it('makes a top-up usable if the history exceeds the limit', async () => {
  const { spend, userFolder } = createMachine();
  await spend(9, 'shop', [FAST_RATE]);
  expect(await spend(ALL, 'shop', [DAILY])).toBe(0);
  const [record] = listUsage(userFolder);
  expect(record).toMatchObject({ used: 5, mostAllowed: 5 });
  const adding = { id: 'a', kind: 'add', units: 2, by: 'ann', atMs: Date.now(), reason: '' } as const;
  changeSavedUsage(
    userFolder,
    listUsage(userFolder).map((bucket) => ({ ...adding, bucket })),
    Date.now(),
  );
  expect(await spend(ALL, 'shop')).toBe(2);
});

it('follows an agent that is renamed before its first call under the budget', async () => {
  const { spend, userFolder } = createMachine();
  await spend(3, 'shop', [FAST_RATE], { workload: { agent: 'old' } });
  await spend(0, 'shop', [budgetOf('Day', 'per: [agent], ')]);
  expect(copyAgentUsage(userFolder, { from: 'old', to: 'new' }, Math.max)).toBeGreaterThan(0);
  expect(await spend(ALL, 'shop', undefined, { workload: { agent: 'new' } })).toBe(2);
});

it('gives each user only their own history', async () => {
  const { start } = createMachine();
  await (await start('shop', [FAST_RATE])).spend(3, { 'flyball-user': 'ada' });
  const spendAs = async (user: string) =>
    (await start('shop', [budgetOf('Day', 'per: [user], ')])).spend(ALL, { 'flyball-user': user });
  expect([await spendAs('ada'), await spendAs('bob')]).toEqual([2, 5]);
});

it.each([
  ['of another project', 'blog', DAILY],
  ['that it does not match', 'shop', budgetOf('Day', 'match: {agents: [other]}, ')],
])('does not count calls %s', async (_, project, limit) => {
  const { spend } = createMachine();
  await spend(3, project, [FAST_RATE]);
  expect(await spend(5, 'shop', [limit], { workload: { agent: 'other' } })).toBe(5);
});

it("starts a run's own budget at zero", async () => {
  const { spend } = createMachine();
  await spend(3, 'shop', [FAST_RATE]);
  expect(await spend(ALL, 'shop', [budgetOf('Day', 'per: [pod], ')])).toBe(5);
});

it('denies only the calls under a new budget while the history is lost', async () => {
  const { start, spend, userFolder } = createMachine();
  await spend(1, 'shop', [DAILY]);
  rmSync(join(userFolder, 'usage.db'));
  const run = await start('shop', [DAILY, budgetOf('Day', 'match: {models: [gpt-4o]}, ', 'added')]);
  const callUnderIt = () => run.call({}, 'gpt-4o');
  expect([await callUnderIt(), await run.call()]).toEqual(['STATE_NOT_SAVED', 'allowed']);
  await acceptLosses(userFolder);
  await expect.poll(callUnderIt).toBe('allowed');
});

describe('after the loss of use.db is accepted, a budget catches up with the history', () => {
  it.each([
    ['missing', (path: string) => rmSync(path)],
    ['an older copy', (path: string) => copyFileSync(`${path}.old`, path)],
  ])('if the file is %s', async (_, damage) => {
    const { spend, userFolder } = createMachine();
    const path = join(userFolder, 'use.db');
    await spend(1, 'shop', [DAILY]);
    copyFileSync(path, `${path}.old`);
    await spend(2, 'shop');
    damage(path);
    expect(await spend(ALL, 'shop')).toBe(0);
    await acceptLosses(userFolder);
    expect(await spend(ALL, 'shop')).toBe(2);
  });
});
