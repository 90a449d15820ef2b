// `flyball top --control` queries real replicas, given the address of one.

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ControlPlaneView } from '../../../cli/top/control-plane-view.ts';
import { ControlWorld, type WorldReplica } from '../../operator/control-world.ts';
import { callMany, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { flyball } from '../flyball.ts';

const HOT = '{name: hot, unit: Requests, rates: [{limit: 1000, window: 1s}]}';

const ONCE =
  '{name: once, unit: Requests, per: [agent], match: {agents: [spender]}, budget: {limit: 1, period: Total}}';

const world = new ControlWorld();
let replicas: readonly WorldReplica[];
beforeAll(async () => {
  replicas = [await world.start(policyOf([HOT, ONCE])), await world.start(policyOf([HOT, ONCE]))];
  await until(
    () => Promise.all(replicas.map((replica) => replica.view())),
    (views) =>
      views.every(({ replica, shards }) => shards.filter(({ owner }) => owner === replica).length > 16),
  );
});
afterAll(() => world.close());

const addressOf = ({ healthPort }: WorldReplica): string => `http://127.0.0.1:${healthPort}`;

/** Calls until the sidecar has leased a share of the limit. */
async function untilLent(sidecar: Governed): Promise<void> {
  await until(
    async () => {
      await callMany(sidecar, 20);
      return Promise.all(replicas.map((replica) => replica.shares()));
    },
    (views) => views.some(({ leases }) => leases.some(({ perSecond }) => perSecond > 0)),
  );
}

it("shows the limits from all replicas with each sidecar's share, while the sidecar's API reports the limit's total", async () => {
  const [first, second] = replicas as [WorldReplica, WorldReplica];
  const sidecar = await startControlled([first.address], { workload: { pod: 'one' } });
  await untilLent(sidecar);
  const { code, out, err } = await flyball(['top', '--control', addressOf(first), '--json']);
  expect([code, err]).toEqual([0, '']);
  const view = JSON.parse(out) as ControlPlaneView;
  expect(view.replicas.map(({ name, answers }) => [name, answers])).toEqual([
    [first.name, true],
    [second.name, true],
  ]);
  expect(view.limits).toMatchObject([
    { policy: 'default/test', limit: 'hot', quota: 1_000 },
    { limit: 'once' },
  ]);
  expect(view.leases).toMatchObject([
    { sidecar: 'default/one', limit: 'hot', bound: { unit: 'Requests', windowSeconds: 1 }, key: {} },
  ]);
  const limits = (await (await fetch(`${sidecar.url}/v1/limits`)).json()) as {
    readonly limits: readonly { readonly burst: number; readonly remaining: number }[];
  };
  expect(limits.limits[0]?.remaining).toBeGreaterThan(500);
});

it('lists the blocked agents of all replicas', async () => {
  const [first, second] = replicas as [WorldReplica, WorldReplica];
  await callMany(await startControlled([first.address], { workload: { agent: 'spender', pod: 'two' } }), 1);
  const { out } = await until(
    () => flyball(['top', '--control', addressOf(second), '--json']),
    (result) => JSON.parse(result.out).blocked.length > 0,
  );
  expect(JSON.parse(out).blocked).toMatchObject([{ agents: [{ name: 'spender' }], limit: { topUp: 1 } }]);
});

it('suggests checking the replica and its address when none responds', async () => {
  const [{ address }] = replicas as [WorldReplica];
  const { code, out, err } = await flyball(['top', '--control', `http://${address}`, '--once']);
  expect([code, out]).toEqual([125, '']);
  expect(err).toContain(
    `no control replica responded at http://${address}; check that it is running, and use its --health address`,
  );
});
