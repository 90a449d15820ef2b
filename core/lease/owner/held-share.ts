// What a sidecar holds of one key of a budget or a concurrency limit.
// Invariant: a budget's units count as spent until the sidecar returns them, so they are written off if it is lost.

import type { BucketName } from '../../key/durable-use.ts';

export type HeldShare = {
  readonly sidecar: string;
  readonly bucket: BucketName;
  readonly units: number;
  /** The end of the period that the units count in, by the wall clock; 0 for slots. */
  readonly periodEndMs: number;
  /** The sidecar keeps its share across a restart. */
  readonly persists: boolean;
};

/** `process`: a new process may resume the sidecar's saved state. `permanent`: its pod or machine is gone. */
export type SidecarDeath = 'process' | 'permanent';

/** Does a new process continue with the share of the dead one? Then it is neither returned nor lost. */
export function isResumed({ persists }: Pick<HeldShare, 'persists'>, death: SidecarDeath): boolean {
  return persists && death === 'process';
}

/** Are the units slots of a concurrency limit? */
export function isOfSlots({ periodEndMs }: HeldShare): boolean {
  return periodEndMs === 0;
}
