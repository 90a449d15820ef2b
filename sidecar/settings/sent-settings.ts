// The settings that a control plane sends to its sidecars, as text. Like policies, they persist across restarts. They
// do not come from environment variables or ConfigMaps, because a pod's owner could forge those.

import type { Log } from '../../lib/runtime/log.ts';
import type { CachedSnapshot, SnapshotFormat } from '../../lib/state-file/cached-snapshot.ts';

/** The text '' means no settings. */
export const SAVED_SETTINGS: SnapshotFormat<string> = {
  file: 'control-settings.json',
  what: 'settings',
  parse: (text) => text,
  format: (text) => text,
};

/**
 * Applies the settings that the connected replicas offer. Replicas may disagree during a rollout, so the current
 * settings stay active while any replica still offers them. Invalid settings are logged once.
 */
export function applyOfferedSettings(
  settings: CachedSnapshot<string>,
  offered: readonly string[],
  log: Log,
): void {
  const [text] = offered;
  if (text === undefined || offered.includes(settings.value ?? '')) return;
  try {
    settings.replace(text);
  } catch (error) {
    log.error('failed to apply settings from the control plane: upgrade this sidecar', { error });
  }
}
