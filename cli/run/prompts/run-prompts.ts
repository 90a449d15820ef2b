// Sets up what a person can do with Ctrl-Z in a run that has its own sidecar.

import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import type { CommandSidecarOptions } from '../command-sidecar.ts';
import type { TopUpGuide } from '../output/top-up-guide.ts';
import { type RunApprovals, watchOwnApprovals } from './run-approvals.ts';
import { openTopUps } from './run-top-ups.ts';
import { Suspension } from './suspension.ts';

type RunPrompts = {
  /** Set only if the run manages its own budgets, rather than a control plane. */
  readonly topUps: TopUpGuide | undefined;
  readonly approvals: RunApprovals;
  /** See `HostProgram.remedyOf`. */
  readonly remedyOf: RunApprovals['remedyOf'];
  commandStarted(pid: number): void;
  /** Makes Ctrl-Z suspend the run as usual. Call it when the command has ended. */
  close(): void;
};

/** `sidecarOf` is called only after an event of the sidecar, so the sidecar may start later. */
export function openPrompts(
  options: Pick<CommandSidecarOptions, 'settings' | 'terminal' | 'client'>,
  sidecarOf: () => Sidecar | undefined,
): RunPrompts {
  const { control, confirmation } = options.settings;
  const isStandalone = control === undefined;
  // A person who chose their own code does not trust the screen, so the prompt's code would be too weak.
  const trustsScreen = confirmation === 'code' || confirmation === 'none';
  const suspension = new Suspension(
    options.terminal,
    isStandalone && trustsScreen && !options.client?.ignoresCtrlZ,
  );
  const approvals = watchOwnApprovals(options, suspension, () => sidecarOf()?.approvals);
  const topUps = isStandalone ? openTopUps(options, suspension, () => sidecarOf()?.budgets) : undefined;
  return {
    topUps,
    approvals,
    remedyOf: (denial, call) => approvals.remedyOf(denial, call) ?? topUps?.remedyOf(denial, call),
    commandStarted: (pid) => {
      suspension.commandPid = pid;
    },
    close: () => {
      approvals.close();
      suspension.close();
    },
  };
}
