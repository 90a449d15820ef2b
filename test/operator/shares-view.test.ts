import { afterEach, beforeEach, expect, it } from 'vitest';
import type { LeasedShare } from '../../core/lease/owner/shard-shares.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import { toSharesView } from '../../operator/shares-view.ts';
import { amounts } from '../core/sample-rules.ts';
import { policyOf } from '../sidecar/governed.ts';
import { advance, useVirtualTime } from '../time/virtual-time.ts';
import { ControlWorld } from './control-world.ts';
import { AskingSidecar } from './sidecars/asking-sidecar.ts';

useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const CALLS = 'RateLimitPolicy/default/test/calls/Requests//3600000';

let world: ControlWorld;
let sidecar: AskingSidecar;
beforeEach(() => {
  world = new ControlWorld();
  sidecar = new AskingSidecar('pod-1', SHARD);
});
afterEach(async () => {
  sidecar.close();
  await world.close();
});

it("shows a shared limit's status and the call count of each sidecar", async () => {
  const limits = [
    '{name: calls, unit: Requests, rates: [{limit: 10, window: 1h}]}',
    '{name: idle, unit: Concurrency, max: 3}',
  ];
  const replica = await world.start(policyOf(limits));
  sidecar.connect(replica.address);
  const [first] = await Promise.all([sidecar.ask([CALLS]), sidecar.ask([CALLS])]);
  expect(await replica.shares()).toMatchObject({
    limits: [
      { policy: 'default/test', limit: 'calls', quota: 10, remaining: 8, usedPercent: 20 },
      { limit: 'idle', quota: 3, remaining: 3, usedPercent: 0 },
    ],
    shares: [
      {
        sidecar: 'default/pod-1',
        policy: 'default/test',
        limit: 'calls',
        bound: { windowSeconds: 3_600 },
        running: 2,
        waiting: 0,
      },
    ],
    omittedShares: 0,
  });
  // Usage counts once it is reported.
  sidecar.end(first.id, amounts({ Requests: 1 }));
  await advance(250);
  const { limits: used, shares: reported } = await replica.shares();
  expect(reported[0]?.running).toBe(1);
  expect(used[0]?.usedPerSecond).toBeCloseTo(0.1, 1);
});

it('does not show the shares of a removed limit', () => {
  // No other fields are read.
  const leased = { rule: { id: 'gone' } } as LeasedShare;
  const source = { revision: 1, rules: [], statusesByKey: () => [], holders: [], nameOf: String };
  expect(toSharesView({ ...source, leasedShares: [leased] }).leases).toEqual([]);
});
