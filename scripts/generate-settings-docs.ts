// Writes docs/settings.md from the tables of settings: node scripts/generate-settings-docs.ts

import { writeFileSync } from 'node:fs';
import { CONTROL_PAGE_SETTINGS } from '../cli/control/control-page.ts';
import { CONTROL_SETTINGS } from '../operator/control-settings.ts';
import { INJECTION_SETTINGS } from '../operator/inject/injection-settings.ts';
import { ETCD_SETTINGS } from '../operator/store/etcd-settings.ts';
import { renderSettingsReference } from '../runtime/settings-reference.ts';
import { SIDECAR_SETTINGS } from '../sidecar/settings/settings.ts';

const HEAD = `# Settings

What a sidecar can be told, by flag or by environment variable; a flag wins. \`flyball run --help\` shows the same.

`;

const CONTROL_PLANE = `
## Control plane

What a replica of the control plane can be told: \`flyball control\`.

`;

const ETCD = `
## etcd

How commands that speak to etcd reach it.

`;

const INJECTION = `
## Injection

What the sidecars of pods are made of ([injection](injection.md)): \`flyball inject\`.

`;

writeFileSync(
  new URL('../docs/settings.md', import.meta.url),
  [
    ...[HEAD, renderSettingsReference(SIDECAR_SETTINGS)],
    ...[CONTROL_PLANE, renderSettingsReference({ ...CONTROL_SETTINGS, ...CONTROL_PAGE_SETTINGS })],
    ...[ETCD, renderSettingsReference(ETCD_SETTINGS)],
    ...[INJECTION, renderSettingsReference(INJECTION_SETTINGS)],
  ].join(''),
);
