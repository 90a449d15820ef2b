// Completed tool calls are charged regardless of the remaining amount, both locally and on a real owner.

import { describe, expect, it, onTestFinished } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import type { FinalDecision } from '../../../core/decide/decision.ts';
import { planPolicySet } from '../../../core/policy/plan.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { Governor } from '../../../sidecar/call/governor.ts';
import { createMetrics } from '../../../sidecar/call/metrics.ts';
import { ControlPlane } from '../../../sidecar/control/control-plane.ts';
import { agentLabels } from '../../../sidecar/settings/agent-labels.ts';
import { BOUNDS, fromModel, planOf, requestOf } from '../../core/action/tool-calls.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { SILENT } from '../../silent-log.ts';
import { testClock } from '../../time/test-clock.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { defaultSettings, WORKLOAD } from '../defaults.ts';
import { policyOf } from '../governed.ts';

useVirtualTime();

const SEARCH = requestOf({ ...fromModel('web_search'), tenant: WORKLOAD.tenant, pod: WORKLOAD.pod });
const LIMIT = {
  name: 'searches',
  unit: 'ToolCalls',
  match: { tools: ['web_search'] },
  onLimit: { action: 'Deny' },
};

async function follow(address: string, pod: string): Promise<Governor> {
  const [clock, settings] = [testClock(), defaultSettings()];
  const plane = new ControlPlane({
    stopsChanged: () => undefined,
    clock,
    settings,
    version: '0.0.0',
    log: SILENT,
    workload: { ...WORKLOAD, pod },
    control: { addresses: [address], isEncrypted: false },
    metrics: createMetrics(createTelemetry(clock)),
  });
  const governor = new Governor(BOUNDS, clock, { shared: plane.limits, Shares: plane.Shares });
  onTestFinished(() => plane.close().then(() => governor.close()));
  await plane.start(governor, function* (load, revision) {
    yield* [];
    if (load.kind === 'loaded')
      governor.apply(planPolicySet(load.policies, agentLabels(settings), revision, 'cluster'));
  });
  return governor;
}

/** Attempts a search, and returns whether it was allowed or the reason for the denial. */
async function search(governor: Governor, pod = WORKLOAD.pod): Promise<string> {
  const decision = await new Promise<FinalDecision>((resolve) => {
    const atOnce = governor.decide({ ...SEARCH, call: { ...SEARCH.call, pod } }, resolve);
    if ('kind' in atOnce) resolve(atOnce);
  });
  if (decision.kind === 'deny') return decision.denial.reason;
  governor.settle(decision.reservation, undefined);
  return 'allowed';
}

describe('tool calls charged retroactively', () => {
  it.each([{}, { restrictedTools: ['web_search'] }])(
    'put the bucket into debt, which must be repaid before the next call: %j',
    async (spec) => {
      const clock = new VirtualClock();
      const governor = new Governor(BOUNDS, clock);
      onTestFinished(() => governor.close());
      const limits = [{ ...LIMIT, rates: [{ limit: 1, window: '1h', burst: 1 }] }];
      governor.apply(planOf({ limits, ...spec }));
      for (let n = 0; n < 3; n++) governor.charge(SEARCH);
      governor.apply(planOf({ limits }));
      clock.skip(2 * HOUR_MS);
      expect(await search(governor)).toBe('TOOL_RATE_EXCEEDED');
      clock.skip(HOUR_MS);
      expect(await search(governor)).toBe('allowed');
      expect(governor.views.counts.reservations).toBe(0);
    },
  );

  it.each([
    { rates: [{ limit: 3, window: '744h' }] },
    { rates: [{ limit: 3, window: '744h', strict: true }] },
    { budget: { limit: 3, period: 'Total' } },
  ])('count against a shared limit at other sidecars: %j', async (bound) => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const { address, shares } = await world.start(policyOf([JSON.stringify({ ...LIMIT, ...bound })]));
    const one = await follow(address, WORKLOAD.pod);
    await idle();
    expect(await search(one)).toBe('allowed');
    for (let n = 0; n < 4; n++) one.charge(SEARCH);
    await settled();
    expect((await shares()).limits[0]?.remaining).toBe(-2);
    const two = await follow(address, 'two');
    await idle();
    const result = await search(two, 'two');
    expect(result).toMatch(/TOOL_RATE_EXCEEDED|BUDGET_EXHAUSTED/);
  });
});
