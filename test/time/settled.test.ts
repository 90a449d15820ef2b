import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../operator/control-world.ts';
import { callMany, startControlled } from '../sidecar/control/controlled.ts';
import { policyOf } from '../sidecar/governed.ts';
import { settled, useVirtualTime } from './virtual-time.ts';

const clock = useVirtualTime();

const budget = (limit: number) =>
  policyOf([`{name: calls, unit: Requests, budget: {limit: ${limit}, period: Month}}`]);

it('after `settled`, policies are applied, reports are acknowledged and usage is saved', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replicas = [await world.start(budget(1_000)), await world.start(budget(1_000))] as const;
  const addresses = replicas.map(({ address }) => address);
  const sidecars = [await startControlled(addresses), await startControlled(addresses)];
  await settled();
  for (let round = 1; round <= 3; round++) {
    for (const sidecar of sidecars) expect(await callMany(sidecar, 2)).toEqual([200, 200]);
    for (const replica of replicas) replica.edit(budget(1_000 + round));
    await settled();
    for (const { state } of replicas)
      expect(state.sidecars.map(({ revision }) => revision)).toEqual([round + 1, round + 1]);
    const limits = (await Promise.all(replicas.map(({ shares }) => shares()))).flatMap((view) => view.limits);
    expect(limits).toMatchObject([{ remaining: 1_000 + round - 4 * round }]);
    const saved = await replicas[0].admin.usage({ fromMs: 0, toMs: clock.wallMs() + 3_600_000, by: [] });
    expect(saved).toMatchObject([{ calls: 4 * round }]);
  }
});
