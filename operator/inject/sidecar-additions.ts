// The variables, mounts and volumes that one pod adds to the standard sidecar.

import type { EnvVariable, Volume, VolumeMount } from './pod.ts';

export type SidecarAdditions = {
  /** Variables of the sidecar. */
  readonly env: readonly EnvVariable[];
  readonly mounts: readonly VolumeMount[];
  /** Volumes to add to the pod. */
  readonly volumes: readonly Volume[];
  readonly warnings: readonly string[];
};

export const NO_ADDITIONS: SidecarAdditions = { env: [], mounts: [], volumes: [], warnings: [] };

/** Concatenates additions, in order. */
export function joinAdditions(...all: readonly SidecarAdditions[]): SidecarAdditions {
  return {
    env: all.flatMap(({ env }) => env),
    mounts: all.flatMap(({ mounts }) => mounts),
    volumes: all.flatMap(({ volumes }) => volumes),
    warnings: all.flatMap(({ warnings }) => warnings),
  };
}
