// Collects warnings about a policy that is valid but probably not what its author meant.

import { warnAboutTargets } from '../adapting-limits.ts';
import type { Policy, Rate } from '../policy.ts';
import { warnAboutSessionBudgets } from '../rules/idle-rules.ts';
import { warnAboutOverrides, warnAboutPartitions } from './partition-warnings.ts';
import { TOOLS_PAGE, warnAboutTools } from './tool-warnings.ts';

/** All warnings about a valid policy, one sentence each. */
export function findWarnings(policy: Policy): string[] {
  const aboutTools = warnAboutTools(policy).map((sentence) => `${sentence}; see ${TOOLS_PAGE}`);
  return [
    ...warnAboutBursts(policy),
    ...warnAboutPartitions(policy),
    ...warnAboutOverrides(policy),
    ...warnAboutTargets(policy),
    ...warnAboutSessionBudgets(policy),
    ...aboutTools,
  ];
}

function warnAboutBursts({ limits }: Policy): string[] {
  return limits.flatMap(({ bound }, position) => {
    if (bound.kind !== 'rates') return [];
    return bound.rates.flatMap((rate, rateAt) => {
      if (!isShort(rate)) return [];
      const path = `spec.limits[${position}].rates[${rateAt}].burst`;
      return [
        `${path} is less than half a second of the rate: uneven traffic may be held or denied below the rate; raise burst`,
      ];
    });
  });
}

/** Whether the bucket is smaller than what the rate refills in half a second. */
function isShort({ limit, windowMs, burst }: Rate): boolean {
  return burst * windowMs < limit * 500;
}
