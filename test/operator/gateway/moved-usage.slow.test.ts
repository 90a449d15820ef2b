// A gateway that ran without a control plane, and then gets one.

import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { CORRECTIONS_PREFIX } from '../../../operator/shards/correction-queue.ts';
import type { Store } from '../../../operator/store/store.ts';
import { GatewayKeys } from '../../../sidecar/state/gateway-keys.ts';
import { changeSavedUsage, listUsage } from '../../../sidecar/state/usage/usage-list.ts';
import { createFolder } from '../../folder.ts';
import { call, gatewayPartsOf, openCallerPort } from '../../sidecar/control/controlled.ts';
import { type GovernedOptions, policyOf, startGoverned } from '../../sidecar/governed.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const budgetOf = (limit: number, name = 'daily'): string =>
  policyOf([`{name: ${name}, per: [user], unit: Requests, budget: {limit: ${limit}, period: Day}}`]);
const DAILY = budgetOf(10);

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

function newFolder(): string {
  const folder = createFolder({});
  onTestFinished(() => folder.remove());
  return folder.path;
}

/** Starts a gateway with these policies or this control plane. `folder` is its --state, unless `isDefault`. */
async function startGateway(from: string | WorldReplica, folder: string, isDefault = false) {
  const gateway = gatewayPartsOf(new GatewayKeys('default', clock));
  const isAlone = typeof from === 'string';
  const options: GovernedOptions = {
    policies: isAlone ? from : undefined,
    parts: { gateway, ...(isDefault && { userFolder: folder }) },
    settings: {
      ...(!isDefault && { state: folder }),
      ...(!isAlone && { control: { addresses: [from.address], isEncrypted: false } }),
    },
  };
  const governed = await startGoverned(options);
  onTestFinished(() => governed.close());
  const port = await openCallerPort(governed);
  /** Returns how many of these calls were allowed. */
  const spend = async (calls: number, user = 'ann'): Promise<number> => {
    let allowed = 0;
    for (let sent = 0; sent < calls; sent++)
      if ((await call(port, { 'flyball-user': user })).status === 200) allowed += 1;
    return allowed;
  };
  return { spend, close: governed.close };
}

/** Returns the folder of a gateway without a control plane, at which ann has made these calls. */
async function spendAlone(calls: number, policies = DAILY, folder = newFolder()): Promise<string> {
  const gateway = await startGateway(policies, folder);
  expect(await gateway.spend(calls)).toBe(calls);
  await gateway.close();
  return folder;
}

async function startAndStop(replica: WorldReplica, folder: string): Promise<void> {
  await (await startGateway(replica, folder)).close();
}

/** Starts a replica whose writes of moved usage fail until `repair` is called. If `isApplied`, they still take effect. */
async function startFailing(isApplied: boolean) {
  const store = createMemoryStore(clock, world.keys);
  let isFailing = true;
  const write: Store['write'] = async (conditions, changes) => {
    const isMove = changes.some(({ kind, key }) => kind === 'put' && key.startsWith(CORRECTIONS_PREFIX));
    if (!isFailing || !isMove) return store.write(conditions, changes);
    if (isApplied) await store.write(conditions, changes);
    throw new Problem('UNAVAILABLE', 'no response');
  };
  const repair = (): void => {
    isFailing = false;
  };
  return { replica: await world.start(DAILY, { store: { ...store, write } }), repair };
}

it.each([
  ['a named', false],
  ['the default', true],
])('the spending in %s state folder counts from the first call', async (_, isDefault) => {
  const folder = newFolder();
  const alone = await startGateway(DAILY, folder, isDefault);
  await Promise.all([alone.spend(6), alone.spend(10, 'ben')]);
  await alone.close();
  const { spend } = await startGateway(await world.start(DAILY), folder, isDefault);
  expect([await spend(1, 'ben'), await spend(10), await spend(11, 'cleo')]).toEqual([0, 4, 10]);
});

it('neither a restart nor a replica with a copy of the folder charges it again', async () => {
  const [folder, copy] = [await spendAlone(3), newFolder()];
  cpSync(folder, copy, { recursive: true });
  const replica = await world.start(DAILY);
  await Promise.all([startAndStop(replica, folder), startAndStop(replica, copy)]);
  expect(await (await startGateway(replica, folder)).spend(10)).toBe(7);
});

it('the spending of separate gateways adds up, also to that at the control plane', async () => {
  const folders = [await spendAlone(3), await spendAlone(3), newFolder()] as const;
  const replica = await world.start(DAILY);
  const { spend } = await startGateway(replica, folders[2]);
  await spend(1);
  await startAndStop(replica, folders[0]);
  await startAndStop(replica, folders[1]);
  await settled();
  expect(await spend(10)).toBe(3);
});

it('copies of a folder of version 0.7, which has no id, count once', async () => {
  const [file, copies] = [join(await spendAlone(3), 'use.db'), [newFolder(), newFolder()] as const];
  {
    using database = new DatabaseSync(file);
    database.exec('DROP TABLE state_file; DROP TABLE past_use');
  }
  const replica = await world.start(DAILY);
  for (const folder of copies) cpSync(file, join(folder, 'use.db'));
  for (const folder of copies) await startAndStop(replica, folder);
  expect(await (await startGateway(replica, copies[0])).spend(10)).toBe(7);
});

it('a gateway that returns to its folder and moves again adds only its new spending', async () => {
  const folder = await spendAlone(3);
  const replica = await world.start(DAILY);
  await startAndStop(replica, folder);
  await spendAlone(2, DAILY, folder);
  expect(await (await startGateway(replica, folder)).spend(10)).toBe(5);
});

it.each([
  ['fails', false],
  ['loses its reply', true],
])('a move whose write %s is completed once after a restart', async (_, isApplied) => {
  const folder = await spendAlone(3);
  const { replica, repair } = await startFailing(isApplied);
  await startAndStop(replica, folder);
  repair();
  expect(await (await startGateway(replica, folder)).spend(10)).toBe(7);
});

it('a gateway serves calls while the control plane rejects the move, and adds the spending later', async () => {
  const folder = await spendAlone(3);
  const { replica, repair } = await startFailing(false);
  const { spend } = await startGateway(replica, folder);
  expect(await spend(2)).toBe(2);
  repair();
  await settled();
  expect(await spend(10)).toBe(5);
});

it('a budget that the control plane gets only later has its spending', async () => {
  const folder = await spendAlone(6);
  const replica = await world.start(budgetOf(100, 'other'));
  const { spend } = await startGateway(replica, folder);
  replica.edit(DAILY);
  await settled();
  expect(await spend(10)).toBe(4);
});

it('a key that has not called since its budget started from the history keeps that usage', async () => {
  const folder = await spendAlone(6, budgetOf(10, 'other'));
  await spendAlone(0, DAILY, folder);
  expect(await (await startGateway(await world.start(DAILY), folder)).spend(10)).toBe(4);
});

it('spending that a reset has covered is not charged', async () => {
  const folder = await spendAlone(8);
  const atMs = Math.floor(clock.wallMs());
  const resets = listUsage(folder).map(
    (bucket) => ({ kind: 'reset', id: 'one', bucket, by: 'root', reason: '', atMs }) as const,
  );
  changeSavedUsage(folder, resets, atMs);
  await spendAlone(3, DAILY, folder);
  expect(await (await startGateway(await world.start(DAILY), folder)).spend(10)).toBe(7);
});

it('spending above a lower limit at the control plane leaves no debt, and ends with its period', async () => {
  const folder = await spendAlone(9);
  const replica = await world.start(budgetOf(2));
  const first = await startGateway(replica, folder);
  expect(await first.spend(1)).toBe(0);
  await first.close();
  clock.setWall(clock.wallMs() + DAY_MS);
  await advance(1_000);
  expect(await (await startGateway(replica, folder)).spend(3)).toBe(2);
});

it('the spending from before a clock jump counts if the clock is corrected before the move', async () => {
  const folder = await spendAlone(6);
  clock.setWall(clock.wallMs() + 365 * DAY_MS);
  await spendAlone(1, DAILY, folder);
  clock.setWall(clock.wallMs() - 365 * DAY_MS);
  expect(await (await startGateway(await world.start(DAILY), folder)).spend(10)).toBe(3);
});

describe("in the default state folder, which the user's runs also use", () => {
  const TOTAL = policyOf(['{name: daily, unit: Requests, budget: {limit: 10, period: Day}}']);

  async function run(calls: number, policies: string, userFolder: string): Promise<void> {
    const governed = await startGoverned({ policies, parts: { userFolder } });
    for (let sent = 0; sent < calls; sent++) expect((await call(governed)).status).toBe(200);
    await governed.close();
  }

  async function serve(calls: number, from: string | WorldReplica, folder: string): Promise<number> {
    const { spend, close } = await startGateway(from, folder, true);
    return spend(calls).finally(close);
  }

  it('a budget that the gateway never had is not charged, although it has the same name', async () => {
    const folder = newFolder();
    await serve(2, TOTAL.replace('{name: test}', '{name: test, namespace: team}'), folder);
    await run(7, TOTAL, folder);
    expect(await serve(10, await world.start(TOTAL), folder)).toBe(8);
  });

  it('a restart does not charge what runs have spent since the move', async () => {
    const [folder, replica] = [newFolder(), await world.start(TOTAL)];
    await serve(2, TOTAL, folder);
    await serve(0, replica, folder);
    await run(7, TOTAL, folder);
    expect(await serve(10, replica, folder)).toBe(8);
  });

  it('a gateway that still runs there during the move brings its later spending', async () => {
    const [folder, replica] = [newFolder(), await world.start(TOTAL)];
    const alone = await startGateway(TOTAL, folder, true);
    await alone.spend(2);
    await serve(0, replica, folder);
    await alone.spend(3);
    await alone.close();
    expect(await serve(10, replica, folder)).toBe(5);
  });
});

it('a gateway whose saved usage is lost does not start, and says how to continue', async () => {
  const folder = await spendAlone(3);
  writeFileSync(join(folder, 'use.db'), '');
  await expect(startGateway(await world.start(DAILY), folder)).rejects.toThrow(/use\.db .*accept-loss/);
});
