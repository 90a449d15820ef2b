// Reports adaptive limits in metrics, and logs when a limit shrinks and when it has fully recovered.

import type { Adaptation } from '../../../core/adaptive/target-watch.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { policyOf } from '../../../core/policy/plan.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { Governor } from '../../call/governor.ts';
import type { Metrics } from '../../call/metrics.ts';

/** Starts to report the adaptive limits of this governor. */
export function reportAdaptations(governor: Governor, metrics: Metrics, log: Log): void {
  metrics.adaptiveLimit.observe((set) => {
    // Clients choose the names of models, tools and users, so those are not labels.
    const series = Map.groupBy(
      governor.adaptive.adaptations,
      ({ rule, upstream }) => `${rule.id}\n${upstream}`,
    );
    for (const adaptations of series.values()) {
      const least = adaptations.reduce((a, b) => (b.share < a.share ? b : a));
      set({ ...namesOf(least), mode: least.isShadow ? 'Shadow' : 'Enforce' }, least.share);
    }
  });
  governor.adaptive.onChange((adaptation) => {
    const { cause, isShadow, key } = adaptation;
    const names = namesOf(adaptation);
    const fields = {
      ...names,
      ...(key.model && { name: key.model }),
      ...(key.agent && { agent: key.agent }),
    };
    if (cause === undefined) {
      log.warn('adaptive limit recovered to its configured value', fields);
      return;
    }
    metrics.adaptations.at({ ...names, cause }).add(1);
    log.warn(isShadow ? 'adaptive limit would be reduced' : 'adaptive limit reduced', {
      ...fields,
      reason: cause,
    });
  });
}

function namesOf({ rule, upstream }: Adaptation): Record<'policy' | 'limit' | 'upstream', string> {
  return { policy: policyLabel(policyOf(rule)), limit: rule.limit, upstream };
}
