// Sidecars in front of a provider and real control replicas, all in this process: shared usage is counted once.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ControlWorld } from '../../operator/control-world.ts';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { askChat, chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf } from '../governed.ts';
import { call, callMany, startControlled } from './controlled.ts';

useVirtualTime();

const HUNDRED = policyOf([
  '{name: all, unit: Requests, rates: [{limit: 100, window: 744h}], onLimit: {action: Deny}}',
]);

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

/**
 * Keeps calling until the limit is the only reason for denials. If the machine stalls for seconds, some calls time out
 * and are not charged, so further calls may be allowed.
 */
async function useUp(sidecar: Governed, statuses: number[]): Promise<void> {
  do statuses.push(...(await callMany(sidecar, 10)));
  while (!statuses.slice(-10).every((status) => status === 429));
}

/** The number of calls that reached these sidecars' providers. */
function arrived(...sidecars: readonly Governed[]): number {
  return sidecars.reduce((sum, { provider }) => sum + provider.meter.total().calls, 0);
}

async function startPair(addresses: readonly string[]): Promise<[Governed, Governed]> {
  return [
    await startControlled(addresses, { workload: { pod: 'one' } }),
    await startControlled(addresses, { workload: { pod: 'two' } }),
  ];
}

describe('a limit of 100 that two sidecars share', () => {
  it('allows exactly 100 of 400 concurrent calls', async () => {
    const { address } = await world.start(HUNDRED);
    const pair = await startPair([address]);
    const statuses = (await Promise.all(pair.map((sidecar) => callMany(sidecar, 200)))).flat();
    await useUp(pair[0], statuses);
    expect(statuses.filter((status) => status === 200)).toHaveLength(100);
    expect(arrived(...pair)).toBe(100);
  });

  it('keeps its count through a graceful owner handover', async () => {
    const first = await world.start(HUNDRED);
    const pair = await startPair([first.address]);
    expect(await callMany(pair[0], 40)).toEqual(Array(40).fill(200));
    const second = await world.start(HUNDRED);
    await advance(7_000);
    expect((await second.view()).shards.map(({ owner }) => owner)).toContain(second.name);
    await first.close();
    const statuses = (await Promise.all(pair.map((sidecar) => callMany(sidecar, 60)))).flat();
    await useUp(pair[0], statuses);
    expect(statuses.filter((status) => status === 200)).toHaveLength(60);
    expect(arrived(...pair)).toBe(100);
  });
});

describe('a strict budget of 5,000 tokens that two sidecars share', () => {
  it('is fully used but never exceeded by calls with an output cap of 100,000', async () => {
    const { address } = await world.start(
      policyOf(['{name: all, unit: TotalTokens, reserve: Strict, budget: {limit: 5000, period: Total}}']),
    );
    const behaviour = { outputTokens: 200, thinkMs: 5 };
    const pair = await Promise.all(
      ['one', 'two'].map((pod) => startControlled([address], { workload: { pod }, provider: { behaviour } })),
    );
    const drain = async (sidecar: Governed): Promise<void> => {
      const patient = { 'x-stainless-timeout': '600' };
      for (;;) {
        const { status, headers } = await askChat(
          sidecar,
          chatBody({ max_completion_tokens: 100_000 }),
          patient,
        );
        if (status === 200) continue;
        expect(headers.get('flyball-reason')).toBe('BUDGET_EXHAUSTED');
        return;
      }
    };
    await Promise.all([...pair, ...pair].map(drain));
    const used = pair.reduce((sum, { provider }) => {
      const { inputTokens, outputTokens } = provider.meter.total();
      return sum + inputTokens + outputTokens;
    }, 0);
    expect(used).toBeLessThanOrEqual(5_000);
    expect(used).toBeGreaterThan(4_000);
  });
});

describe('a changed policy', () => {
  it('becomes active at every sidecar and is acknowledged to the control plane', async () => {
    const replica = await world.start(HUNDRED);
    const pair = await startPair([replica.address]);
    replica.edit(policyOf(['{name: none, unit: Requests, rates: [{limit: 0, window: 1s}]}']));
    for (const sidecar of pair) {
      await idle();
      expect((await call(sidecar)).status).toBe(403);
    }
    // A sidecar's acknowledgement arrives a little later.
    await settled();
    const { sidecars, policies } = await replica.view();
    for (const { revision } of sidecars) expect(revision).toBe(policies?.revision);
    expect(sidecars.map(({ name, problem }) => [name, problem]).sort()).toEqual([
      ['one', ''],
      ['two', ''],
    ]);
  });
});

describe('a limit in Shadow mode that two sidecars share', () => {
  it.each([
    ['rates: [{limit: 2, window: 744h}]', 'REQUEST_RATE_EXCEEDED'],
    ['budget: {limit: 2, period: Total}', 'BUDGET_EXHAUSTED'],
  ])('records the calls that it would have denied: %s', async (bound, reason) => {
    const policy = policyOf([`{name: all, unit: Requests, ${bound}}`], '  mode: Shadow\n');
    const [one, two] = await startPair([(await world.start(policy)).address]);
    const records: unknown[] = [];
    for (const sidecar of [one, two, one]) {
      const id = (await call(sidecar)).headers.get('flyball-decision');
      records.push(await (await fetch(`${sidecar.url}/v1/decisions/${id}`)).json());
    }
    expect(records).toMatchObject([
      { decision: { outcome: 'allow' } },
      { decision: { outcome: 'allow' } },
      { decision: { outcome: 'shadow', reason, limits: [{ limit: 'all', remaining: 0 }] } },
    ]);
    expect(arrived(one, two)).toBe(3);
  });
});
