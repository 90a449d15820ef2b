// The tables of docs/reference/command-line.md: commands, settings, and the checks of the cluster's doctor.

import { ALWAYS_ON } from '../../cli/always-on/config.ts';
import { type Command, GROUPS } from '../../cli/command/command.ts';
import { loadCommands } from '../../cli/commands.ts';
import { CONTROL_PAGE_SETTINGS, CONTROL_POD_SETTINGS } from '../../cli/control/control.ts';
import { BEFORE_INSTALL_CHECKS } from '../../cli/doctor/before-install.ts';
import { type Check, SEVERITY_LABELS } from '../../cli/doctor/check.ts';
import { CHECKS } from '../../cli/doctor/checks.ts';
import { KUBECTL_FLYBALL } from '../../cli/kube/commands.ts';
import { LIMIT_FLAGS, PRINT_POLICY } from '../../cli/run/flag-limits/flags.ts';
import { QUIET } from '../../cli/run/output/run-display.ts';
import { CONTROL_SETTINGS } from '../../operator/control-settings.ts';
import { INJECTION_SETTINGS } from '../../operator/inject/injection-settings.ts';
import { ETCD_SETTINGS } from '../../operator/store/etcd-settings.ts';
import { GATEWAY_CLIENT_SETTINGS, GATEWAY_SETTINGS } from '../../sidecar/front-ends/gateway/settings.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { code, type Sections, table } from './markdown.ts';
import { renderSettings } from './settings.ts';

export const COMMAND_LINE_SECTIONS: Sections = {
  commands: renderCommands(await loadCommands(undefined)),
  'kubectl-commands': renderCommands(KUBECTL_FLYBALL.commands),
  sidecar: renderSettings(SIDECAR_SETTINGS),
  'run-limits': renderSettings({
    ...LIMIT_FLAGS,
    printPolicy: PRINT_POLICY,
    alwaysOn: ALWAYS_ON,
    quiet: QUIET,
  }),
  server: renderSettings(GATEWAY_SETTINGS),
  member: renderSettings(GATEWAY_CLIENT_SETTINGS),
  control: renderSettings({ ...CONTROL_SETTINGS, ...CONTROL_PAGE_SETTINGS, ...CONTROL_POD_SETTINGS }),
  etcd: renderSettings(ETCD_SETTINGS),
  injection: renderSettings(INJECTION_SETTINGS),
  'cluster-checks': renderChecks(CHECKS),
  'install-checks': renderChecks(BEFORE_INSTALL_CHECKS),
};

/** Renders the commands, grouped and ordered as in `--help`. */
function renderCommands(commands: readonly Command[]): string {
  const rows = Object.entries(GROUPS).flatMap(([group, title]) =>
    commands
      .filter((command) => command.group === group)
      .map(({ name, summary }, at) => [at === 0 ? title : '', code(name), summary]),
  );
  return table(['purpose', 'command', 'what it does or shows'], rows);
}

function renderChecks(checks: readonly Check<never>[]): string {
  return table(
    ['check', 'severity', 'finds'],
    checks.map(({ name, severity, title }) => [code(name), SEVERITY_LABELS[severity], title]),
  );
}
