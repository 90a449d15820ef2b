// One call that runs on after its budget is spent, under budgets that several processes share.

import { describe, expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../../../folder.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { advance, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { chat, endOf, startWorld, type World } from './world.ts';

const clock = useVirtualTime();

const tokens = (limit: number, more = ''): string =>
  `{name: daily, unit: OutputTokens, budget: {limit: ${limit}, period: Day${more}}}`;

/** The output tokens of a sidecar's last call. */
const sentTokens = ({ generations }: World): number => generations.at(-1)?.tokens ?? 0;

const SHORT = { headers: { 'x-tokens': '500' } };

async function startShared(limit: string) {
  const control = new ControlWorld();
  onTestFinished(() => control.close());
  const replica = await control.start(policyOf([limit]));
  const join = async (pod: string): Promise<World> => {
    const settings = { control: { addresses: [replica.address], isEncrypted: false } };
    const world = await startWorld({ policies: undefined, workload: { pod }, settings });
    await settled();
    return world;
  };
  return { control, replica, join };
}

/** Makes short calls until the sidecar decides them from its share. */
async function leaseShare(world: World): Promise<void> {
  for (let call = 0; call < 5; call++) {
    await endOf(chat(world, SHORT));
    await settled();
  }
}

describe.each([
  ['that the owner has granted', ', assumeMaxCost: Always', false],
  ['on a share', ', assumeMaxCost: Never', true],
])('a stream %s', (_where, more, isOnShare) => {
  const begin = async (limit: number) => {
    const shared = await startShared(tokens(limit, more));
    const [world, other] = [await shared.join('endless'), await shared.join('other')];
    if (isOnShare) for (const each of [world, other]) await leaseShare(each);
    const asked = async () =>
      Number(/^flyball_shared_ask_seconds_count.*granted.* (\d+)$/m.exec(await world.metrics())?.[1] ?? 0);
    const before = await asked();
    const response = await chat(world);
    expect((await asked()) - before).toBe(isOnShare ? 0 : 1);
    return { ...shared, world, text: response.clone().text(), ending: endOf(response) };
  };

  it.each([100_000, 200_000])(
    'is ended when a budget of %i tokens is spent, and no sooner',
    async (limit) => {
      const { world, ending } = await begin(limit);
      expect(await ending).toBe('BUDGET_OVERRUN');
      expect(sentTokens(world)).toBeGreaterThanOrEqual(limit - (isOnShare ? 5_000 : 0));
      expect(sentTokens(world)).toBeLessThan(limit + 4_000);
    },
  );

  it('continues until a top-up is spent too', async () => {
    const { replica, world, ending } = await begin(100_000);
    const [bucket] = (await replica.admin.findBudgets({ limit: 'daily', key: {} })).buckets;
    if (bucket === undefined) throw new Error('the budget was not found');
    const action = { id: 'a', bucket, by: 'ann', reason: '', atMs: clock.wallMs() };
    await replica.admin.changeBudget({ ...action, kind: 'add', units: 40_000 });
    expect(await ending).toBe('BUDGET_OVERRUN');
    expect(sentTokens(world)).toBeGreaterThanOrEqual(135_000);
    expect(sentTokens(world)).toBeLessThan(144_000);
  });

  it('is ended in an outage once it may have used what was left, with advice that fits', async () => {
    const { control, world, text } = await begin(200_000);
    await control.close();
    expect(await text).toMatch(/cannot confirm.*once the control plane is available.*BUDGET_OVERRUN/);
    expect(await text).not.toContain('raise the budget');
    expect(sentTokens(world)).toBeGreaterThan(190_000);
    expect(sentTokens(world)).toBeLessThan(204_000);
  });

  it('continues past its maximum in an outage while its budget is ample', async () => {
    const { control, ending } = await begin(1_000_000);
    await control.close();
    expect(await ending).toBe('complete');
  });

  it('continues past its maximum through a change of the owner', async () => {
    const { control, replica, ending } = await begin(1_000_000);
    await control.start(policyOf([tokens(1_000_000, more)]));
    await advance(60_000);
    await replica.close();
    expect(await ending).toBe('complete');
  });
});

it('a shared budget of compute time ends a call', async () => {
  const { join } = await startShared('{name: time, unit: ComputeSeconds, budget: {limit: 2, period: Day}}');
  const world = await join('slow');
  expect(await endOf(chat(world, { headers: { 'x-silent-ms': '8000' } }))).toBe('BUDGET_OVERRUN');
  expect(await world.generations[0]?.closed).toBeLessThanOrEqual(3_000);
});

it("a sidecar's first call outlasts an outage under an ample budget of compute time", async () => {
  const limit = '{name: time, unit: ComputeSeconds, budget: {limit: 1000000, period: Day}}';
  const { control, join } = await startShared(limit);
  const headers = { 'x-event-ms': '10000', 'x-tokens': '35000' };
  const ending = endOf(chat(await join('slow'), { headers }));
  await advance(605_000);
  await control.close();
  expect(await ending).toBe('complete');
});

it('a saved budget counts what another process spends while the stream runs', async () => {
  const folder = createFolder({});
  onTestFinished(() => folder.remove());
  const options = {
    policies: policyOf([tokens(250_000, ', assumeMaxCost: Never')]),
    parts: { userFolder: folder.pathOf('state') },
  };
  const [world, other] = [await startWorld(options), await startWorld(options)];
  const ending = endOf(chat(world));
  expect(await endOf(chat(other, { headers: { 'x-tokens': '50000' } }))).toBe('complete');
  expect(await ending).toBe('BUDGET_OVERRUN');
  expect(sentTokens(world)).toBeGreaterThanOrEqual(200_000);
  expect(sentTokens(world)).toBeLessThan(204_000);
});
