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
    for (const adaptation of governor.adaptive.adaptations)
      set({ ...namesOf(adaptation), mode: adaptation.isShadow ? 'Shadow' : 'Enforce' }, adaptation.share);
  });
  governor.adaptive.onChange((adaptation) => {
    const { cause, isShadow } = adaptation;
    const names = namesOf(adaptation);
    if (cause === undefined) {
      log.warn('adaptive limit recovered to its configured value', names);
      return;
    }
    metrics.adaptations.at({ ...names, cause }).add(1);
    log.warn(isShadow ? 'adaptive limit would be reduced' : 'adaptive limit reduced', {
      ...names,
      reason: cause,
    });
  });
}

function namesOf({ rule, upstream }: Adaptation): Record<'policy' | 'limit' | 'upstream', string> {
  return { policy: policyLabel(policyOf(rule)), limit: rule.limit, upstream };
}
