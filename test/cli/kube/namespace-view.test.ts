// How `kubectl flyball top -n` merges the views of real sidecars.

import { expect, it, onTestFinished } from 'vitest';
import { namespacePage, type SidecarView, toNamespaceView } from '../../../cli/kube/namespace-view.ts';
import { fetchTopView } from '../../../cli/top/top.ts';
import { call } from '../../sidecar/control/controlled.ts';
import { policyOf, startGoverned } from '../../sidecar/governed.ts';

async function viewAfter(calls: number): Promise<SidecarView> {
  const policies = policyOf([
    '{name: calls, per: [agent], unit: Requests, budget: {limit: 10, period: Total}}',
  ]);
  const governed = await startGoverned({ policies });
  onTestFinished(() => governed.close());
  for (let made = 0; made < calls; made++) await call(governed);
  const view = await fetchTopView(new URL(governed.url));
  if (view === undefined) throw new Error('the sidecar does not answer');
  return {
    ...view,
    agents: view.agents.map((agent) => ({ ...agent, callsPerSecond: 1, tokensPerMinute: 0 })),
  };
}

it("aggregates an agent's pods, shows each key once, and reports how many sidecars are missing", async () => {
  const view = toNamespaceView('team', await Promise.all([3, 0, 2].map(viewAfter)), 4);
  expect(view.agents).toMatchObject([{ admitted: 5, callsPerSecond: 2 }]);
  expect(view.limits).toMatchObject([{ limit: 'calls', usedPercent: 30 }]);
  expect(namespacePage(view)[1]).toMatch(/^showing data from 3 of 4 sidecars; the others are not included/);
});
