// The guarantees during network partitions, and while etcd does not respond.

import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, it } from 'vitest';
import { leaderFirst } from '../operator/store/etcd.ts';
import { Cluster } from './cluster.ts';
import type { Machine, Place } from './network.ts';
import { endure, type Parts, toPolicies } from './trial.ts';

/** Longer than a call waits for an owner. */
const CUT_MS = 4_000;

/** Longer than an owner keeps its shard without renewing its claim. */
const CLAIM_MS = 7_000;

let cluster: Cluster;
beforeAll(async () => {
  cluster = new Cluster();
  await cluster.start(toPolicies());
});
afterAll(() => cluster?.close());

async function cutFor(ms: number, ways: readonly (readonly [Machine, Place])[]): Promise<void> {
  for (const [from, to] of ways) cluster.network.cut(from, to);
  await pause(ms);
  for (const [from, to] of ways) cluster.network.mend(from, to);
}

it.each([
  ['does not hear the owner', { hears: false, isHeard: true }],
  ['is not heard by the owner', { hears: true, isHeard: false }],
  ['is cut off from the owner', { hears: false, isHeard: false }],
])("a sidecar that %s does not reduce the others' capacity", async (name, { hears, isHeard }) => {
  const strike = ({ owner: { machine: owner }, busy: { machine: busy }, goesOn: continues }: Parts) => {
    const ways = [...(hears ? [] : [[owner, busy] as const]), ...(isHeard ? [] : [[busy, owner] as const])];
    return Promise.all([cutFor(CUT_MS, ways), continues()]);
  };
  await endure(cluster, name.replaceAll(' ', '-'), strike, { recoveryMs: 10_000, isOwnerLost: false });
});

it('an owner that is cut off from etcd stops granting units once another replica may have taken over', async () => {
  const strike = ({ owner }: Parts) => cutFor(CLAIM_MS, [[owner.machine, cluster.network.host]]);
  await endure(cluster, 'no-etcd', strike, { recoveryMs: 5_000, isOwnerLost: true });
});

it('limits are enforced while etcd loses its leader', async () => {
  const [leader] = await leaderFirst(cluster.etcd);
  const strike = async ({ goesOn: continues }: Parts) => {
    await leader.kill();
    await continues();
  };
  await endure(cluster, 'leader', strike, { recoveryMs: 4_000, isOwnerLost: false });
  await leader.restart();
});

it('no units are granted twice while etcd stalls', async () => {
  const strike = async () => {
    for (const member of cluster.etcd) member.pause();
    await pause(CLAIM_MS);
    for (const member of cluster.etcd) member.resume();
  };
  await endure(cluster, 'etcd', strike, { recoveryMs: 10_000, isOwnerLost: true });
});
