// Sample entries for the sidecar register.

import type { SidecarIdentity } from '../../../operator/sidecars/sidecar-hello.ts';

/** A sidecar in the namespace `default` that runs outside Kubernetes. */
export function sidecarOf(instance: string, name = instance, place = ''): SidecarIdentity {
  return {
    instance,
    name,
    namespace: 'default',
    agent: 'coder',
    version: '1',
    lineage: '',
    revision: 0,
    place,
    podUid: '',
  };
}
