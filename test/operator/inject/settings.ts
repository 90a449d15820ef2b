// Installation settings for injection tests.

import { readSettings } from '../../../lib/runtime/settings.ts';
import {
  INJECTION_SETTINGS,
  type InjectionSettings,
  toInjectionSettings,
} from '../../../operator/inject/injection-settings.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';

const GIVEN = new Map([
  ['--sidecar-image', 'example.com/flyball:1'],
  ['--sidecar-control', 'https://flyball.flyball.svc:15590'],
]);

export function injectionSettings(): InjectionSettings {
  const read = readSettings(INJECTION_SETTINGS, { flag: GIVEN, env: new Map() });
  if (read.kind === 'invalid') throw new Error(read.problems.join('\n'));
  return toInjectionSettings(read.settings, PROVIDERS);
}

/** A namespace whose pods get sidecars. */
export const PLACE = {
  namespace: 'agents',
  namespaceLabels: { 'kubernetes.io/metadata.name': 'agents', 'flyball.dev/inject': 'enabled' },
};
