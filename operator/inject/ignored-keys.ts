// Finds the annotations that were added to a pod template, or changed, after its sidecar was injected.

import { injectedAgentOf } from './late-containers.ts';
import { namedVariables } from './own-variables.ts';
import type { Container, Pod } from './pod.ts';
import { POD_KEYS, type PodKeyValues, settingVariables } from './pod-keys.ts';

/** Returns a warning if the sidecar's variables show that it does not follow the pod's annotations. */
export function warnOfIgnoredKeys(pod: Pod, sidecar: Container, keys: PodKeyValues): string[] {
  if (injectedAgentOf(sidecar) === undefined) return [];
  const own = namedVariables(sidecar);
  const upstreams = pod.metadata?.annotations?.[POD_KEYS.upstreams.key];
  // With `auto`, a pod without a known agent is not captured.
  const isCaptureIgnored =
    keys.capture !== undefined &&
    keys.capture !== (own.FLYBALL_POD_CAPTURE ?? (keys.capture === 'auto' ? 'auto' : 'off'));
  const isIgnored =
    (keys.agent !== undefined && keys.agent !== own.FLYBALL_AGENT) ||
    isCaptureIgnored ||
    (Boolean(keys.providerKeys?.size) && own.FLYBALL_PROVIDER_KEYS === undefined) ||
    (upstreams !== undefined && upstreams !== own.FLYBALL_UPSTREAMS) ||
    settingVariables(pod).some(({ name, value }) => own[name] !== value);
  return isIgnored
    ? [
        'some flyball.dev annotations have no effect, because they were set after the sidecar was injected; run kubectl flyball inject on the manifest again',
      ]
    : [];
}
