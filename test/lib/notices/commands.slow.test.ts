// The commands in the notices of a control plane outside Kubernetes. For a cluster, see teams.system.test.ts.

import { expect, it } from 'vitest';
import { Secret } from '../../../lib/runtime/secret.ts';
import { call } from '../../sidecar/control/controlled.ts';
import { HASTY, pay, payments, startFleet } from '../../sidecar/steps/approvals/world.ts';
import { loop } from '../../sidecar/steps/runaways/loops.ts';
import { startSlack } from './mock-slack.ts';
import { pasteAll } from './pasted.ts';

it('the commands in the notices of flyball control work when pasted', async () => {
  const slack = await startSlack();
  const budget = '{name: each, unit: Requests, per: [agent, user], budget: {limit: 20, period: Total}}';
  const { sidecars } = await startFleet(payments([budget], '  anomaly: {action: Alert}\n'), {
    settings: { noticeSlack: new Secret([slack.url]) },
  });
  const follow = async (part: string) =>
    pasteAll((await slack.shown(part)).find((text) => text.includes(part)) ?? '');
  for (let count = 0; count < 16; count += 1) await call(sidecars[0], { 'flyball-user': "o'brien&co" });
  expect(await follow('has reached 80 %')).toContain('was increased by 5');
  await pay(sidecars[0], { amount: 500 }, { headers: HASTY });
  expect(await follow('needs approval')).toMatch(/approved request .* denied request/s);
  await loop(sidecars[1], 10, { task: 'loop' });
  expect(await follow('made no progress')).toContain('is stopped');
  expect(await follow('Stopped by')).toContain('lifted the stop');
});
