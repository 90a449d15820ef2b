// What a pod brings to its sidecar beyond what every sidecar has.

import type { EnvVariable, Volume, VolumeMount } from './pod.ts';

export type SidecarAdditions = {
  /** Of the sidecar. */
  readonly env: readonly EnvVariable[];
  readonly mounts: readonly VolumeMount[];
  /** New in the pod. */
  readonly volumes: readonly Volume[];
  readonly warnings: readonly string[];
};

export const NO_ADDITIONS: SidecarAdditions = { env: [], mounts: [], volumes: [], warnings: [] };

/** All of them, in their order. */
export function joinAdditions(...all: readonly SidecarAdditions[]): SidecarAdditions {
  return {
    env: all.flatMap(({ env }) => env),
    mounts: all.flatMap(({ mounts }) => mounts),
    volumes: all.flatMap(({ volumes }) => volumes),
    warnings: all.flatMap(({ warnings }) => warnings),
  };
}
