// Gives a gateway's control plane the spending that the gateway has saved without one.

import { attempt } from '../../core/common/attempt.ts';
import type { ProcessContext } from '../../lib/runtime/lifecycle.ts';
import type { Governor } from '../call/governor.ts';
import type { ControlPlane } from '../control/control-plane.ts';
import { UsageMover } from '../control/usage-mover.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { readFolderSpending } from '../state/usage/folder-spending.ts';
import { noteGatewayBudgets, selectGatewaySpending } from '../state/usage/gateway-budgets.ts';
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
  const { source, keys: all } = readFolderSpending(folder, clock.wallMs());
  const isShared = source !== '' && settings.state === undefined;
  const keys = isShared ? selectGatewaySpending(folder, all) : all;
  if (keys.every(({ periodEndMs }) => periodEndMs <= clock.wallMs())) return;
  const mover = new UsageMover(
    { source, keys },
    {
      namespace: workload.tenant,
      store: control.gatewayStore,
      clock,
      log,
      rules: () => active.policies.rules,
    },
  );
  lifecycle.onStop('usage mover', () => mover.close(), 0);
  await control.reapplyPolicies();
  active.onChange(() => void mover.move());
  await mover.move();
}

/** For a gateway without a control plane, records which budgets of the default state folder a later move takes along. */
export function prepareMove(
  { gateway, state }: OpenedParts,
  { active }: Governor,
  { lifecycle }: Pick<ProcessContext, 'lifecycle'>,
): void {
  if (gateway === undefined || state.kind !== 'folder' || state.isNamed) return;
  const listBudgets = (): string[] =>
    active.policies.rules.filter(({ shape }) => shape.calendar !== undefined).map(({ id }) => id);
  let noted: string | undefined;
  // An unusable file is reported by the calls that need it.
  const note = (ids: readonly string[]): void =>
    void attempt(() => {
      noteGatewayBudgets(state.folder, ids);
      noted = ids.join();
    });
  note(listBudgets());
  active.onChange(() => {
    const ids = listBudgets();
    if (ids.join() !== noted) note(ids);
  });
  // Its successor may have started with a control plane in the meantime.
  lifecycle.onStop('gateway budgets', () => note(listBudgets()), 0);
}
