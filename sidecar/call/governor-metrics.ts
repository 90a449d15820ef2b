// The metrics that are read from the governor at scrape time.

import { policyLabel } from '../../core/denial/denial.ts';
import { TRUSTS } from '../../core/key/key.ts';
import { policyOf } from '../../core/policy/plan.ts';
import { WEIGHTS } from '../../core/policy/priority.ts';
import type { Governor } from './governor.ts';
import type { Metrics } from './metrics.ts';

/**
 * Connects the gauges to this governor. Runaway calls are held before they reach the governor, so `runaways` counts
 * them separately.
 */
export function observeGovernor(
  metrics: Metrics,
  governor: Governor,
  runaways: { readonly size: number },
): void {
  metrics.openReservations.observe((set) => set({}, governor.views.counts.reservations));
  metrics.buckets.observe((set) => {
    for (const trust of TRUSTS) set({ trust }, governor.views.counts.keys[trust]);
  });
  metrics.overflowBuckets.observe((set) => {
    for (const trust of TRUSTS) set({ trust }, governor.views.counts.overflow[trust]);
  });
  metrics.priorityWeight.observe((set) => {
    for (const limits of ['namespace', 'cluster'] as const)
      set({ limits }, WEIGHTS[governor.active.policies.priorities[limits]]);
  });
  metrics.heldCalls.observe((set) => set({}, governor.views.counts.held + runaways.size));
  metrics.stops.observe((set) => set({}, governor.active.stops.length));
  metrics.policyRevision.observe((set) => {
    for (const [policy, revision] of governor.views.revisions) set({ policy }, revision);
  });
  metrics.concurrencyInUse.observe((set) => {
    for (const rule of governor.views.rules) {
      if (rule.unit !== 'Concurrency') continue;
      let inUse = 0;
      for (const { status: limitStatus } of governor.views.statusesByKey(rule))
        inUse += limitStatus.rule.shape.capacity - limitStatus.remaining;
      set({ policy: policyLabel(policyOf(rule)), limit: rule.limit }, inUse);
    }
  });
}
