// A sidecar's view of a shared budget after it has returned its share. `kubectl flyball top -n` merges these views.

import { expect, it, onTestFinished } from 'vitest';
import { mergeViews } from '../../../cli/machine/merge-views.ts';
import type { TopView } from '../../../sidecar/observe/views/top-view.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';

useVirtualTime();

it.each([1, 5])('top shows what an idle conversation has used: %i of 5 calls', async (calls) => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const limit =
    '{name: talk, per: [session], unit: Requests, budget: {limit: 5, period: Total, resetAfterIdle: 24h}}';
  const replica = await world.start(policyOf([limit]));
  const sidecar = await startControlled([replica.address]);
  await settled();
  for (let made = 0; made < calls; made++) {
    await call(sidecar, { 'flyball-session': 's1' });
    await settled();
  }
  await advance(180_000);
  expect((await replica.shares()).leases).toEqual([]);
  const view = (await (await fetch(`${sidecar.url}/v1/top`)).json()) as TopView;
  expect(mergeViews([view]).limits).toMatchObject([{ usedPercent: 20 * calls, remaining: 5 - calls }]);
});
