// Connects the approval requests of a run's own sidecar with its banner and its prompt.

import { requestIdOf } from '../../../core/approvals/approval-denials.ts';
import type { Call } from '../../../core/call/call.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { OwnApprovals } from '../../../sidecar/steps/approvals/open-approvals.ts';
import { describeIgnored } from '../../approvals/approval-lines.ts';
import type { ApprovalListener } from '../../local-sidecar/output/sidecar-events.ts';
import type { CommandSidecarOptions } from '../command-sidecar.ts';
import { createApprovalBanner } from '../output/approval-banner.ts';
import type { Dialog, Suspension } from './suspension.ts';

/** No event reports that a hold has ended, that a call was retried, or that a request has expired. */
const REFRESH_MS = 500;

export type RunApprovals = ApprovalListener & {
  /** Returns the `remedy` of a withheld tool call whose request is still open. Only the person reads its notice. */
  remedyOf(denial: Denial, call: Call): string | undefined;
  close(): void;
};

/** `approvalsOf` is called only after a request has been opened, so the sidecar may start later. */
export function watchOwnApprovals(
  { settings, terminal }: Pick<CommandSidecarOptions, 'settings' | 'terminal'>,
  suspension: Suspension,
  approvalsOf: () => OwnApprovals | undefined,
): RunApprovals {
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
    const latest = (await approvals.listOpen()).at(-1);
    const hasPrompt = latest !== undefined && suspension.canPrompt();
    // The banner takes precedence while a call is held.
    terminal.remind?.('approval', latest && `flyball: ${describeIgnored(latest, hasPrompt)}`);
    suspension.offer('approval', hasPrompt ? dialog : undefined);
    // A call stays held for a moment after its verdict.
    showBanner(
      approvals.held().filter(({ id }) => id !== decidedId),
      hasPrompt,
    );
  };
  return {
    hasPrompt: () => suspension.canPrompt(),
    remedyOf: ({ reason, detail }, { isFromModel }) => {
      if (reason !== 'APPROVAL_PENDING' || !isFromModel || settings.control !== undefined) return undefined;
      const press = suspension.canPrompt() ? 'press Ctrl-Z, or ' : '';
      return `To approve it, ${press}run "flyball approve ${requestIdOf(detail)}" in another terminal. Then tell the agent to continue.`;
    },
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
