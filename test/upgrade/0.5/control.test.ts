// Three control planes of version 0.5. `etcd.jsonl` has their keys, below the prefixes /flyball/, /missing/ and /left/.
// It omits the keys with a lease (members, publisher and shard owners), which etcd deletes after their replica is killed.

import { describe, expect, it, onTestFinished } from 'vitest';
import { budget } from '../../../cli/budgets/command.ts';
import { usage } from '../../../cli/history/usage.ts';
import { ControlWorld, type WorldReplica } from '../../operator/control-world.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { createLoaders, type Load, urlOf } from '../released-control.ts';
import { parseLines } from '../released-sample.ts';
import { EXPECTED, OPENED_MS, readOutput, readSample } from './sample.ts';

useVirtualTime(OPENED_MS);

const { refunded, open, history, session } = EXPECTED.etcd;
const { loadEtcd, loadBackup } = createLoaders(readSample);

/** Long enough for a forgotten sidecar's shares to be written off. */
const WRITE_OFF_MS = 12_000;

async function startOn(load: Load, name: string): Promise<WorldReplica> {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  await load(world, name);
  const replica = await world.start(readSample('office.yaml'), { settings: { name: 'r3' } });
  await settled();
  return replica;
}

const runBudget = async (replica: WorldReplica, words: string) =>
  parseLines(await readOutput(budget, `${words} --json --control ${urlOf(replica)}`));

/** Omits the write-offs with the cause `owner-change`, which follow the crash of a replica. */
async function listLostShares({ admin }: WorldReplica) {
  return (await admin.budgetHistory()).filter(({ act }) => 'cause' in act && act.cause === 'sidecar-lost');
}

async function forget(replica: WorldReplica, sidecar: string): Promise<void> {
  await fetch(`${urlOf(replica)}/v1/forget?sidecar=default/${sidecar}`, { method: 'POST' });
  await advance(WRITE_OFF_MS);
}

describe.each([
  ['etcd', loadEtcd],
  ['a backup', loadBackup],
])('from %s', (_, load) => {
  it('the usage history by session is unchanged', async () => {
    const words = `--period 2027 --by session --json --control ${urlOf(await startOn(load, 'flyball'))}`;
    expect(JSON.parse(await readOutput(usage, words))).toMatchObject(session);
  });

  it('the budget history keeps its incidents, write-offs and refunds', async () => {
    // `giveBack` is a command that ends with the replica's address.
    const records = history.map(({ giveBack, ...record }) =>
      giveBack === undefined ? record : { ...record, giveBack: expect.stringContaining(giveBack) },
    );
    expect(await runBudget(await startOn(load, 'flyball'), 'history')).toMatchObject(records);
  });

  it('each incident is refunded only once', async () => {
    const replica = await startOn(load, 'flyball');
    expect(await runBudget(replica, `refund ${refunded}`)).toMatchObject([{ outcome: 'repeated' }]);
    expect(await runBudget(replica, `refund ${open}`)).toMatchObject([{ outcome: 'done', units: 72 }]);
    expect(await runBudget(replica, `refund ${open}`)).toMatchObject([{ outcome: 'repeated' }]);
  });
});

it('the share of each killed sidecar is written off when that sidecar is forgotten', async () => {
  const replica = await startOn(loadEtcd, 'missing');
  const expected: object[] = [];
  for (const agent of ['missing-a', 'missing-b']) {
    await forget(replica, agent);
    const bucket = { key: ['claimed', '', agent] };
    expected.push({ act: { kind: 'write-off', bucket }, result: { units: 36 } });
    expect(await listLostShares(replica)).toMatchObject(expected);
  }
});

it('the last report of a sidecar that outlived its owner returns its unused share', async () => {
  const replica = await startOn(loadEtcd, 'left');
  await forget(replica, 'leaver');
  expect(await listLostShares(replica)).toEqual([]);
  // It made 40 of 1,000 calls, and the killed owner had counted a few more in advance. Version 0.5 allows 957.
  const { limits } = await replica.shares();
  const remaining = limits.find(({ key }) => key.agent === 'leaver')?.remaining;
  expect(remaining).toBeGreaterThanOrEqual(950);
  expect(remaining).toBeLessThanOrEqual(960);
});
