// The last status of a policy: nobody keeps it up to date any more, so it claims nothing.

import type { Condition } from './policy-status.ts';

/** The reason of all its conditions. */
export const UNINSTALLED = 'Uninstalled';

const MESSAGE = 'Flyball was uninstalled: only sidecars that still run enforce what they last received';

/** Of a policy of this generation, from now on. */
export function toUninstalledStatus(
  observedGeneration: number,
  wallMs: number,
): { readonly observedGeneration: number; readonly conditions: readonly Condition[] } {
  const lastTransitionTime = new Date(wallMs).toISOString().replace(/\.\d+/, '');
  const conditions = ['Accepted', 'Published', 'Enforced', 'Ready'].map((type) => ({
    ...{ type, status: 'Unknown' as const, reason: UNINSTALLED, message: MESSAGE },
    ...{ observedGeneration, lastTransitionTime },
  }));
  return { observedGeneration, conditions };
}
