// Connects the approval requests of a run's own sidecar with its banner and its prompt.

import type { OwnApprovals } from '../../../sidecar/steps/approvals/open-approvals.ts';
import type { ApprovalListener } from '../../local-sidecar/output/sidecar-events.ts';
import type { GovernorOptions } from '../governor-types.ts';
import { createApprovalBanner } from '../output/approval-banner.ts';
import type { Dialog, Suspension } from './suspension.ts';

/** No event reports that a hold has ended, that a call was retried, or that a request has expired. */
const REFRESH_MS = 500;

/** `approvalsOf` is called only after a request has been opened, so the sidecar may start later. */
export function watchOwnApprovals(
  { settings, terminal }: Pick<GovernorOptions, 'settings' | 'terminal'>,
  suspension: Suspension,
  approvalsOf: () => OwnApprovals | undefined,
): ApprovalListener & { close(): void } {
  const showBanner = createApprovalBanner(terminal, settings);
  let timer: NodeJS.Timeout | undefined;
  let decidedId: string | undefined;
  const refresh = async (): Promise<void> => {
    const approvals = approvalsOf();
    if (approvals === undefined) return;
    const dialog: Dialog = async (prompt) =>
      (await import('./approval-dialog.ts')).askForVerdicts(
        approvals,
        settings.confirmation === 'code',
        prompt,
      );
    const hasPrompt = (await approvals.listOpen()).length > 0 && suspension.canPrompt();
    suspension.offer('approval', hasPrompt ? dialog : undefined);
    // A call stays held for a moment after its verdict.
    showBanner(
      approvals.held().filter(({ id }) => id !== decidedId),
      hasPrompt,
    );
  };
  return {
    hasPrompt: () => suspension.canPrompt(),
    asked: () => {
      timer ??= setInterval(refresh, REFRESH_MS).unref();
      void refresh();
    },
    decided: (id) => {
      decidedId = id;
      void refresh();
    },
    close: () => {
      clearInterval(timer);
      showBanner([], false);
    },
  };
}
