// The control plane and its etcd go down for a minute. Checks which agents are affected. OUTAGE_S=600 makes it ten
// minutes.

import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Allowed, excessOf } from '../../examples/provider/excess.ts';
import { until } from '../sidecar/until.ts';
import type { Answer } from './caller.ts';
import { Cluster, kill, monotonicMs, restart, type Sidecar } from './cluster.ts';
import { findOwner, startLoad } from './trial.ts';

const OUTAGE_MS = 1_000 * Number(process.env.OUTAGE_S ?? 60);

/** A typical limit: a few calls per second in total, far more than the agents use. */
const USUAL: Allowed = { burst: 600, perSecond: 10 };
/** A limit that is always saturated. */
const FULL: Allowed = { burst: 100, perSecond: 10 };

const POLICIES = `
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shared}
spec:
  limits:
  - {name: usual, match: {tools: [usual]}, unit: Requests, rates: [{limit: 600, window: 1m}], onLimit: {action: Deny}}
  - {name: users, match: {tools: [users]}, per: [user], unit: Requests, rates: [{limit: 600, window: 1m}], onLimit: {action: Deny}}
  - {name: unused, match: {tools: [unused]}, unit: Requests, rates: [{limit: 6000, window: 1m}], onLimit: {action: Deny}}
  - {name: hourly, match: {tools: [hourly]}, unit: Requests, rates: [{limit: 10000, window: 1h}], onLimit: {action: Deny}}
  - {name: budget, match: {tools: [budget]}, unit: Requests, budget: {limit: 100000, period: Total}, onLimit: {action: Deny}}
  - {name: full, match: {tools: [full]}, unit: Requests, rates: [{limit: ${FULL.perSecond}, window: 1s, burst: ${FULL.burst}}], onLimit: {action: Deny}}
`;

let cluster: Cluster;
beforeAll(async () => {
  cluster = new Cluster();
  await cluster.start(POLICIES);
});
afterAll(() => cluster?.close());

/** Makes this many calls under the budget at each sidecar. */
async function useBudget(calls: number): Promise<void> {
  for (let i = 0; i < calls; i++)
    await Promise.all(cluster.sidecars.map(({ caller }) => caller.call('budget')));
}

it(
  'during a one-minute outage, sidecars stay ready, deny no calls under a lightly used limit, and still allow calls under a saturated limit',
  async () => {
    const { sidecars, replicas, etcd } = cluster;
    await findOwner(cluster);
    const tools = ['usual', 'hourly', 'budget'];
    let round = 0;
    const callAll = () => {
      const user = { 'flyball-user': `user-${round++}` };
      return Promise.all(
        sidecars.flatMap(({ caller }) =>
          tools.map(async (tool) => ({ tool, round, ...(await caller.call(tool, user)) })),
        ),
      );
    };
    const stopLoad = startLoad(sidecars, 'full');
    // After this, every sidecar has a share.
    await until(callAll, (answers) => answers.every(({ status }) => status === 200));
    // A sidecar's share of a budget is at most what it has used, so it first uses three times what the outage needs.
    for (let i = 0; i < 12; i++) {
      await callAll();
      await useBudget(OUTAGE_MS / 4_000);
      await pause(500);
    }
    await Promise.all(replicas.map(kill));
    await Promise.all(etcd.map((member) => member.kill()));
    const goneMs = monotonicMs();
    tools.push('users', 'unused');
    const answers: Answer[] = [];
    const next = async (untilMs: number): Promise<void> => {
      while (monotonicMs() < untilMs) {
        answers.push(...(await callAll()));
        await pause(1_000);
      }
    };
    await next(goneMs + OUTAGE_MS / 2);
    // Its container restarts, and keeps its policies, fallback allowances and shares.
    const [crashed] = sidecars as [Sidecar];
    await kill(crashed);
    restart(crashed);
    await crashed.running.said('listening');
    await next(goneMs + OUTAGE_MS);
    const backMs = monotonicMs();
    const ready = await Promise.all(
      sidecars.map(({ caller }) => caller.get('http://127.0.0.1:15582/readyz')),
    );
    expect(ready.map(({ status }) => status)).toEqual(sidecars.map(() => 200));
    expect(answers.filter(({ status }) => status !== 200)).toEqual([]);
    expect(answers.length).toBeGreaterThan(100);
    const during = cluster.arrivedAt('full').filter(({ sentMs }) => sentMs >= goneMs && sentMs < backMs);
    expect(during.length).toBeGreaterThan(0.5 * ((backMs - goneMs) / 1_000) * FULL.perSecond);

    await Promise.all(etcd.map((member) => member.restart()));
    for (const replica of replicas) restart(replica);
    await Promise.all(replicas.map(({ running }) => running.said('listening')));
    const before = cluster.arrivedAt('full').length;
    await until(
      () => cluster.arrivedAt('full').length,
      (calls) => calls > before + FULL.burst,
    );
    stopLoad();
    // Each sidecar may be one call in debt when it is disconnected.
    expect(excessOf(cluster.arrivedAt('full'), FULL)).toBeLessThanOrEqual(sidecars.length);
    expect(excessOf(cluster.arrivedAt('usual'), USUAL)).toBe(0);
  },
  OUTAGE_MS + 240_000,
);
