// `tellModelAtPercent` in shared budgets.

import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../../operator/control-world.ts';
import { settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { startControlled } from '../../control/controlled.ts';
import { policyOf } from '../../governed.ts';
import { Agent, notesIn, WORDY_WORKER, WORKER } from './agent.ts';

useVirtualTime();

async function startShared(unit: string, budget: string) {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  return world.start(policyOf([`{name: all, unit: ${unit}, budget: {period: Total, ${budget}}}`]));
}

it.each([
  ['Requests', 'limit: 12, tellModelAtPercent: 50'],
  ['Requests', 'limit: 8, tellModelAtPercent: 99'],
  ['USD', 'limit: "0.03", tellModelAtPercent: 99'],
])('a model gets one note and finishes under a shared %s budget: %s', async (unit, budget) => {
  const { address } = await startShared(unit, budget);
  const governed = await startControlled([address], {
    provider: { script: WORDY_WORKER, checksPrefix: true },
  });
  const { state, outcomes } = await new Agent(governed).run();
  expect([state, outcomes.filter(Boolean)]).toEqual(['finished', ['told']]);
  expect(outcomes.length).toBeGreaterThan(4);
});

it("a sidecar's first call gets a note that reflects other sidecars' spending", async () => {
  const { address, shares } = await startShared('Requests', 'limit: 10, tellModelAtPercent: 40');
  const one = await startControlled([address], { workload: { pod: 'one' }, provider: { script: WORKER } });
  const two = await startControlled([address], { workload: { pod: 'two' }, provider: { script: WORKER } });
  const agent = new Agent(one, 'chat');
  for (let calls = 0; calls < 4; calls++) await agent.step();
  await settled();
  expect((await shares()).limits[0]?.usedPercent).toBe(40);
  agent.sidecar = two;
  await agent.step();
  expect(notesIn(two.provider.exchanges[0]?.conversation.entries ?? [])).toEqual([
    expect.stringContaining('6 requests left'),
  ]);
});
