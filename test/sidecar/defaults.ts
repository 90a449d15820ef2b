// Default settings for test sidecars.

import { readSettings } from '../../lib/runtime/settings.ts';
import type { Workload } from '../../sidecar/identity/identity.ts';
import { SIDECAR_SETTINGS, type SidecarSettings } from '../../sidecar/settings/settings.ts';
import { NO_STATE } from '../../sidecar/state/open-state.ts';

/** The default workload, which accepts any agent name in a base URL. */
export const WORKLOAD: Workload = {
  tenant: 'default',
  agent: 'agent',
  agents: undefined,
  user: undefined,
  pod: 'pod',
};

/** The settings of a process without flags and environment, except that it saves nothing. */
export function defaultSettings(): SidecarSettings {
  const none = { get: () => undefined };
  const read = readSettings(SIDECAR_SETTINGS, { flag: none, env: none });
  if (read.kind === 'invalid') throw new Error(read.problems.join('\n'));
  return { ...read.settings, state: NO_STATE };
}
