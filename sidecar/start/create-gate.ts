// Decides what the first calls in a pod wait for.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { ActiveRules } from '../call/active-rules.ts';
import { CallGate } from '../call/call-gate.ts';
import type { Workload } from '../identity/identity.ts';
import type { SidecarSettings } from '../settings/settings.ts';

/** How long a call in an unclaimed pod waits for a claim. It then runs under the name and labels of the pool. */
const CLAIM_WAIT_MS = 3_000;

/** How long a call waits for the first policies. It is then denied. All tested clients wait twice as long. */
const POLICIES_WAIT_MS = 10_000;

/** After this time without policies, the control plane is not merely slow, and calls are denied immediately. */
const STARTING_MS = 30_000;

/** Creates the gate of a sidecar. Call it once the sidecar has its first policies, or has stopped waiting for them. */
export function createGate(
  { podState }: Pick<SidecarSettings, 'podState'>,
  { claim }: Workload,
  active: ActiveRules,
  clock: Clock,
): CallGate {
  const gate = new CallGate(clock);
  if (claim !== undefined) gate.closeUntil(claim.completed, CLAIM_WAIT_MS);
  if (podState !== undefined && active.policies.revision === 0) {
    const activated = new Promise<void>((resolve) => {
      active.onChange(() => active.policies.revision > 0 && resolve());
      clock.after(STARTING_MS, resolve).unref();
    });
    gate.closeUntil(activated, POLICIES_WAIT_MS);
  }
  return gate;
}
