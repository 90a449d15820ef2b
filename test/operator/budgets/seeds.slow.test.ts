// A budget that is new at a control plane starts from the usage history.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { takeBackup } from '../../../operator/backup/backup.ts';
import { restore } from '../../../operator/backup/restore.ts';
import { USAGE_PREFIX } from '../../../operator/history/history-layout.ts';
import { fitSeed, SEEDS_PREFIX } from '../../../operator/shards/seed-table.ts';
import { MAX_WRITE_BYTES, type Store } from '../../../operator/store/store.ts';
import { sendCall } from '../../send-call.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type StartOptions, type WorldReplica } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const budgetOf = (period: string, per = '', limit = 10): string =>
  `{name: all, per: [${per}], unit: Requests, budget: {limit: ${limit}, period: ${period}}}`;
const DAILY = policyOf([budgetOf('Day')]);
const MONTHLY = policyOf([budgetOf('Month')]);
const PER_USER = policyOf([budgetOf('Month', 'user')]);
const UNLIMITED = policyOf(['{name: rate, unit: Requests, rates: [{limit: 1000, window: 1s}]}']);
const ANN = { 'flyball-user': 'ann' };

let world: ControlWorld;
let replica: WorldReplica;
let sidecar: Governed;
let listen: { host: string; port: number };
beforeEach(async () => {
  world = new ControlWorld();
  listen = { host: '127.0.0.1', port: await findFreePort() };
});
afterEach(() => world.close());

async function start(policies: string, options: StartOptions = {}): Promise<void> {
  replica = await world.start(policies, { ...options, settings: { listen } });
  sidecar = await startControlled([replica.address]);
  await settled();
}

/** Starts the replica's successor, and waits until the sidecar uses it. */
async function succeed(policies: string): Promise<void> {
  replica = await world.start(policies, { settings: { listen } });
  await advance(30_000);
}

/** Edits the policies once the history has all calls so far. */
async function edit(policies: string): Promise<void> {
  await advance(10_000);
  replica.edit(policies);
  await settled();
}

/** Returns how many of these calls were allowed. */
async function spend(calls: number, headers = {}, through = sidecar): Promise<number> {
  let allowed = 0;
  for (let sent = 0; sent < calls; sent++) if ((await call(through, headers)).status === 200) allowed += 1;
  return allowed;
}

/** A store that fails the reads of the usage history while `isFailing` returns true. */
function withoutHistory(isFailing: () => boolean): Store {
  const store = createMemoryStore(clock, world.keys);
  const read: Store['read'] = (prefix) =>
    isFailing() && prefix.startsWith(USAGE_PREFIX)
      ? Promise.reject(new Problem('UNAVAILABLE', 'no history'))
      : store.read(prefix);
  return { ...store, read };
}

it('tightening $1 a day to $1 a month does not allow the dollar again', async () => {
  const dollars = (period: string): string =>
    policyOf([`{name: all, unit: USD, budget: {limit: "1", period: ${period}}}`]);
  const spendCents = async (): Promise<number> => {
    let cents = 0;
    for (let calls = 0; calls < 9; calls++) {
      const url = `${sidecar.url}/v1/reservations`;
      const reserved = await sendCall(`${url}?tool=work&costUsd=0.1`);
      if (reserved.status !== 201) continue;
      await sendCall(`${url}/${reserved.headers.get('reservation-id')}`, '{"outcome":"complete"}');
      cents += 10;
    }
    return cents;
  };
  await start(dollars('Day'));
  expect(await spendCents()).toBe(90);
  await edit(dollars('Month'));
  expect(await spendCents()).toBe(10);
});

it.each([
  ['a first budget', UNLIMITED, DAILY],
  ['a renamed limit', DAILY, DAILY.replace('name: all', 'name: other')],
  ['a renamed policy', DAILY, DAILY.replace('name: test', 'name: other')],
  ['another `per`', DAILY, policyOf([budgetOf('Day', 'agent, session')])],
])('%s starts from the history', async (_, before, after) => {
  await start(before);
  await spend(6);
  await edit(after);
  expect(await spend(10)).toBe(4);
});

it("a budget with a selector starts from the selected agents' history, once their pods are known", async () => {
  let isSynced = false;
  const podOf = (agent: string, team: string) => ({ namespace: 'default', agent, labels: { team } });
  const clusterLabels = () => {
    if (!isSynced) throw new Problem('UNAVAILABLE', 'the pods are not known yet');
    return { namespaces: new Map(), pods: [podOf('coder', 'red'), podOf('writer', 'blue')] };
  };
  await start(UNLIMITED, { clusterLabels });
  const startAgent = (agent: string, team: string) =>
    startControlled([replica.address], {
      workload: { agent, pod: agent },
      settings: { labels: new Map([['team', team]]) },
    });
  const [coder, writer] = [await startAgent('coder', 'red'), await startAgent('writer', 'blue')];
  await Promise.all([spend(6, {}, coder), spend(3, {}, writer)]);
  await edit(policyOf([budgetOf('Day')], '  selector: {matchLabels: {team: red}}\n'));
  isSynced = true;
  await advance(10_000);
  expect(await spend(10, {}, coder)).toBe(4);
});

it('a budget that comes back counts the calls that were made without it, once', async () => {
  await start(DAILY);
  await spend(3);
  await edit(UNLIMITED);
  await spend(4);
  await edit(DAILY);
  expect(await spend(10)).toBe(3);
});

it("a namespace's budget does not start from the calls of another namespace", async () => {
  await start(DAILY);
  const other = await startControlled([replica.address], {
    workload: { tenant: 'other' },
    settings: { namespace: 'other' },
  });
  expect([await spend(2), await spend(5, {}, other)]).toEqual([2, 5]);
  await edit(MONTHLY);
  expect(await spend(10)).toBe(8);
});

it('verified and unverified users start from their own history, and only keys in use are listed', async () => {
  await start(DAILY);
  const bob = await startControlled([replica.address], { workload: { user: 'bob', pod: 'bob' } });
  await spend(2, ANN);
  await spend(3, {}, bob);
  await spend(1, { 'flyball-user': 'carl' });
  await edit(PER_USER);
  expect([await spend(10, ANN), await spend(10, {}, bob)]).toEqual([8, 7]);
  await settled();
  expect((await replica.shares()).limits).toHaveLength(2);
});

it('a handover neither loses nor doubles a seed, whether or not its key was used', async () => {
  await start(DAILY);
  await spend(3);
  await spend(4, ANN);
  await edit(PER_USER);
  await spend(2);
  await replica.close();
  await succeed(PER_USER);
  expect([await spend(10), await spend(10, ANN)]).toEqual([5, 6]);
});

it.each([
  ['before', (key: string) => key.startsWith(SEEDS_PREFIX)],
  ['after', (key: string) => key.includes('/buckets/')],
])('a crash %s the seed is stored neither loses nor doubles it', async (_, isFatal) => {
  const store = createMemoryStore(clock, world.keys);
  let isArmed = false;
  let hasCrashed = false;
  const write: Store['write'] = async (conditions, changes) => {
    hasCrashed ||= isArmed && changes.some(({ key }) => isFatal(key));
    if (hasCrashed) await store.close();
    return store.write(conditions, changes);
  };
  await start(UNLIMITED, { store: { ...store, write } });
  await spend(6);
  isArmed = true;
  await edit(MONTHLY);
  expect([await spend(1), hasCrashed]).toEqual([0, true]);
  await replica.close();
  await succeed(MONTHLY);
  expect(await spend(10)).toBe(4);
});

it('a backup keeps the seeds of keys that were not used yet', async () => {
  await start(DAILY);
  await spend(4, ANN);
  await edit(PER_USER);
  await replica.close();
  const from = await takeBackup(createMemoryStore(clock, world.keys), clock.wallMs());
  world = new ControlWorld();
  await restore({ store: createMemoryStore(clock, world.keys), clock, from, spentPercent: 0, by: 'ann' });
  await succeed(PER_USER);
  expect(await spend(10, ANN)).toBe(6);
});

it('while the history is unreadable, a new budget allows nothing, and the other limits of its policy work', async () => {
  let isFailing = false;
  const ofAnthropic = budgetOf('Month').replace('name: all,', 'name: new, match: {upstreams: [anthropic]},');
  const callAnthropic = async (): Promise<number> =>
    (await call({ ...sidecar, openaiBaseUrl: `${sidecar.anthropicBaseUrl}/v1` })).status;
  await start(DAILY, { store: withoutHistory(() => isFailing) });
  await callAnthropic();
  await advance(10_000);
  isFailing = true;
  await edit(policyOf([budgetOf('Day'), ofAnthropic.replace('limit: 10', 'limit: 1')]));
  expect([await callAnthropic(), await spend(3)]).toEqual([529, 3]);
  isFailing = false;
  await advance(20_000);
  expect(await callAnthropic()).toBe(429);
});

it('a budget in Shadow mode denies nothing while the history is unreadable', async () => {
  await start(DAILY, { store: withoutHistory(() => true) });
  const shadow = budgetOf('Month').replace('name: all', 'name: trial, mode: Shadow');
  await edit(policyOf([budgetOf('Day'), shadow]));
  expect(await spend(1)).toBe(1);
});

it('if the history stays unreadable, a new budget starts without it and logs an error', async () => {
  const errors: string[] = [];
  const log = { ...SILENT, error: (message: string) => errors.push(message) };
  await start(DAILY, { store: withoutHistory(() => true), log });
  await edit(MONTHLY);
  await advance(40_000);
  expect(await spend(11)).toBe(10);
  expect(errors).toEqual([expect.stringContaining('starts without')]);
});

it('an outage of etcd does not use up the attempts to read the history', async () => {
  let isDown = false;
  const store = withoutHistory(() => isDown);
  const write: Store['write'] = (conditions, changes) =>
    isDown && changes.some(({ key }) => key.startsWith(SEEDS_PREFIX))
      ? Promise.reject(new Problem('UNAVAILABLE', 'no etcd'))
      : store.write(conditions, changes);
  const errors: string[] = [];
  await start(DAILY, { store: { ...store, write }, log: { ...SILENT, error: (text) => errors.push(text) } });
  await spend(6);
  await advance(10_000);
  isDown = true;
  await edit(MONTHLY);
  await advance(60_000);
  isDown = false;
  await settled();
  expect(await spend(10)).toBe(4);
  expect(errors.join()).not.toContain('starts without');
});

it('an upgrade does not change the budgets that exist, and a later edit starts from the history', async () => {
  await start(UNLIMITED);
  await spend(6);
  await edit(MONTHLY);
  await replica.close();
  // Version 0.7 stored no seeds, and had saved no usage for this budget.
  const stale = world.keys.read('').entries.filter(({ key }) => /\/(seeds|buckets)\//.test(key));
  for (const { key } of stale) world.keys.write([], [{ kind: 'delete', key }]);
  await succeed(MONTHLY);
  expect(await spend(11)).toBe(10);
  await edit(policyOf([budgetOf('Week', '', 20)]));
  expect(await spend(10)).toBe(4);
});

it('a seed that is too large for one write keeps the keys that have used the most', () => {
  const usage = Array.from({ length: 50_000 }, (_, used) => ({ values: [`user-${used}@example.com`], used }));
  const seed = fitSeed({ ruleId: 'rule', periodEndMs: 0, usage });
  expect(JSON.stringify(seed).length).toBeLessThan(MAX_WRITE_BYTES);
  expect(seed.usage.slice(0, 20_000)).toEqual(usage.toReversed().slice(0, 20_000));
});
