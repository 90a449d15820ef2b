// The final status of a policy at an uninstall. Nothing updates it afterwards, so every condition is Unknown.

import { type StatusCondition, toStatusTime } from './policy-status.ts';

/** The reason set on every condition of that status. */
export const UNINSTALLED = 'Uninstalled';

const MESSAGE =
  'Flyball was uninstalled: sidecars that are still running enforce the last policies that they received';

/** The final status for a policy of this generation. */
export function toUninstalledStatus(
  observedGeneration: number,
  wallMs: number,
): { readonly observedGeneration: number; readonly conditions: readonly StatusCondition[] } {
  const lastTransitionTime = toStatusTime(wallMs);
  const conditions = ['Accepted', 'Published', 'Enforced', 'Ready'].map((type) => ({
    type,
    status: 'Unknown' as const,
    reason: UNINSTALLED,
    message: MESSAGE,
    observedGeneration,
    lastTransitionTime,
  }));
  return { observedGeneration, conditions };
}
