// Writes docs/settings.md from the tables of settings: node scripts/generate-settings-docs.ts

import { writeFileSync } from 'node:fs';
import { CONTROL_PAGE_SETTINGS } from '../cli/control/control.ts';
import { CONTROL_SETTINGS } from '../operator/control-settings.ts';
import { INJECTION_SETTINGS } from '../operator/inject/injection-settings.ts';
import { ETCD_SETTINGS } from '../operator/store/etcd-settings.ts';
import { renderSettingsReference } from '../runtime/settings-reference.ts';
import { MEMBER_SETTINGS, SERVER_SETTINGS } from '../sidecar/front-ends/team/settings.ts';
import { SIDECAR_SETTINGS } from '../sidecar/settings/settings.ts';

const HEAD = `# Settings

The settings of a sidecar. Set each by a flag or an environment variable; the flag wins. \`flyball run --help\` also lists
the flags.

`;

const TEAM_SERVER = `
## Team server

The settings with which \`flyball serve\` [serves other machines](team-server.md).

`;

const TEAM_MEMBER = `
## Joining a team server

The settings of \`flyball run --join https://HOST\`.

`;

const CONTROL_PLANE = `
## Control plane

The settings of a control plane replica: \`flyball control\`.

`;

const ETCD = `
## etcd

The connection settings of all commands that use etcd.

`;

const INJECTION = `
## Injection

The settings for the sidecars that are [injected](injection.md) into pods: \`flyball inject\`.

`;

writeFileSync(
  new URL('../docs/settings.md', import.meta.url),
  [
    ...[HEAD, renderSettingsReference(SIDECAR_SETTINGS)],
    ...[TEAM_SERVER, renderSettingsReference(SERVER_SETTINGS)],
    ...[TEAM_MEMBER, renderSettingsReference(MEMBER_SETTINGS)],
    ...[CONTROL_PLANE, renderSettingsReference({ ...CONTROL_SETTINGS, ...CONTROL_PAGE_SETTINGS })],
    ...[ETCD, renderSettingsReference(ETCD_SETTINGS)],
    ...[INJECTION, renderSettingsReference(INJECTION_SETTINGS)],
  ].join(''),
);
