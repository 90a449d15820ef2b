// The budgets that version 0.3 stored have no accounting records. That version wrote `released/1e33acdf/`, which is
// never regenerated. Three keys have each counted 12 calls and a share of 10. Two shares were written off, and the
// sidecar `away` has the third.

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import type { HistoryRecord } from '../../core/budgets/write-off.ts';
import { ControlWorld } from '../operator/control-world.ts';
import { advance, idle, useVirtualTime } from '../time/virtual-time.ts';

const clock = useVirtualTime();

const ETCD = readFileSync(new URL('released/1e33acdf/budgets-etcd.jsonl', import.meta.url), 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line) as [key: string, value: string]);

/** When `away` was last seen. A sidecar is forgotten after a day. */
const RECORDED_MS = 1_798_549_952_720;

it('an upgrade from 0.3 preserves usage and write-offs, and writes off the share of a sidecar registered before the upgrade', async () => {
  clock.setWall(RECORDED_MS + 60_000);
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const isPolicy = (key: string): boolean => key.includes('/registry/');
  world.keys.write(
    [],
    ETCD.flatMap(([key, value]) => (isPolicy(key) ? [] : { kind: 'put', key, value })),
  );
  const replica = await world.start(ETCD.find(([key]) => isPolicy(key))?.[1] ?? '');
  const url = `http://127.0.0.1:${replica.healthPort}`;
  const remaining = async () =>
    Object.fromEntries(
      (await replica.shares()).limits.map(({ key, remaining }) => [key['tag:project'], remaining]),
    );
  const stored = { 'trip-a': 78, 'trip-b': 88, 'trip-c': 78 };
  await idle();
  expect(await remaining()).toMatchObject(stored);

  await fetch(`${url}/v1/forget?sidecar=default/away`, { method: 'POST' });
  await advance(12_000);
  const history = (await (await fetch(`${url}/v1/budgets/history`)).json()) as HistoryRecord[];
  expect(history).toHaveLength(4);
  const lost = { act: { kind: 'write-off', cause: 'sidecar-lost' }, result: { units: 10 } };
  expect(history).toMatchObject([{ act: { kind: 'add' } }, lost, lost, lost]);
  expect(await remaining()).toMatchObject(stored);
});
