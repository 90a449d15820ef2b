// Gives a gateway's control plane the spending that the gateway has saved without one.

import type { ProcessContext } from '../../lib/runtime/lifecycle.ts';
import type { Governor } from '../call/governor.ts';
import type { ControlPlane } from '../control/control-plane.ts';
import { UsageMover } from '../control/usage-mover.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { readFolderSpending } from '../state/usage/folder-spending.ts';
import { findFolderBeforeMove } from './gateway-stores.ts';
import type { OpenedParts } from './sidecar-parts.ts';

/**
 * Resolves after the first attempt, so that no call comes before the spending while the control plane works. Call it
 * after `followLocalRestrictions`, which adds the caps.
 *
 * @throws Problem (as a rejection) if the saved usage is lost or cannot be read.
 */
export async function moveUsage(
  settings: SidecarSettings,
  { gateway, state, workload, log }: OpenedParts,
  { control, governor: { active } }: { readonly control: ControlPlane; readonly governor: Governor },
  { clock, lifecycle }: ProcessContext,
): Promise<void> {
  const folder = gateway && findFolderBeforeMove(settings, state);
  if (folder === undefined) return;
  const spending = readFolderSpending(folder, clock.wallMs());
  if (spending.keys.length === 0) return;
  const mover = new UsageMover(spending, {
    namespace: workload.tenant,
    store: control.gatewayStore,
    clock,
    log,
    rules: () => active.policies.rules,
  });
  lifecycle.onStop('usage mover', () => mover.close(), 0);
  await control.reapplyPolicies();
  active.onChange(() => void mover.move());
  await mover.move();
}
