// A sidecar's share of one key of a budget or a concurrency limit.
// Invariant: a budget's units count as spent until the sidecar returns them, so they are written off if it is lost.

import type { BucketName } from '../../key/durable-usage.ts';

export type ShareRecord = {
  readonly sidecar: string;
  readonly bucket: BucketName;
  readonly units: number;
  /** The wall-clock end of the budget period that the units belong to, or 0 for concurrency slots. */
  readonly periodEndMs: number;
  /** Whether the sidecar keeps its share across a restart. */
  readonly persists: boolean;
};

/** `process`: a new process may resume the sidecar's saved state. `permanent`: its pod or machine is gone. */
export type SidecarDeath = 'process' | 'permanent';

/**
 * Whether a restarted sidecar resumes the share of its previous process. A resumed share is neither returned nor lost.
 */
export function isResumed({ persists }: Pick<ShareRecord, 'persists'>, death: SidecarDeath): boolean {
  return persists && death === 'process';
}

/** Whether the units are slots of a concurrency limit. */
export function isSlotShare({ periodEndMs }: ShareRecord): boolean {
  return periodEndMs === 0;
}
