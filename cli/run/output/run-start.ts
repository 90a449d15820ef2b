// The notes and warnings that a run prints before it starts its command.

import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import type { CaptureMode } from '../../capture/capture-setting.ts';
import type { Terminal } from '../../command/command.ts';
import { describeUnclearProviders } from '../../local-sidecar/environment.ts';
import { describeEscapes } from '../../local-sidecar/outer-sidecars.ts';
import { describeDefaultName } from '../../naming/default-name.ts';
import type { AlwaysOnRun } from '../always-on.ts';
import type { Remarks } from '../command-setup.ts';
import type { CommandSidecar } from '../command-sidecar.ts';
import { describeIdleToolRules } from './idle-tool-rules.ts';

type StartingRun = {
  readonly settings: SidecarSettings & {
    readonly join: URL | undefined;
  };
  readonly rest: readonly string[];
  readonly terminal: Pick<Terminal, 'env'>;
  readonly alwaysOn?: AlwaysOnRun;
  /** If false, only warnings are printed. */
  readonly hasNotes: boolean;
};

/** Returns the lines to print. */
export function describeStart(
  { settings, rest, terminal: { env }, alwaysOn, hasNotes }: StartingRun,
  connected: Extract<CommandSidecar, { kind: 'found' }>,
  capture: CaptureMode,
  remarks: readonly Remarks[],
): string {
  const ofName = settings.agent === undefined ? describeDefaultName(rest, connected.policies) : [];
  return (
    (hasNotes ? [...ofName, ...remarks.flatMap(({ notes }) => notes)] : [])
      .map((note) => `flyball: ${note}\n`)
      .join('') +
    describeIdleToolRules(connected.policies, settings, connected.providers, env) +
    describeUnclearProviders(env, settings.upstreams, settings.join === undefined ? capture : 'joined') +
    connected.warnings +
    remarks
      .flatMap(({ warnings }) => warnings)
      .concat(alwaysOn?.warning ?? [])
      .concat(
        describeEscapes(env, settings.join ? [settings.join] : [...(settings.upstreams?.values() ?? [])]),
      )
      .map((warning) => `flyball: warning: ${warning}\n`)
      .join('')
  );
}
