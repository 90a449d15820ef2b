// The interface for storing open jobs. Jobs are stored either in a state folder or, per namespace, at the control
// plane.

import type { Correction } from '../budgets/correction.ts';
import type { Job } from './job.ts';

/** The format of a store key. A key is a digest of the provider's address and the id of the job or note. */
export const JOB_STORE_KEY = /^[0-9a-f]{32}$/;

/**
 * Maximum size of a stored job or note, in bytes. It is large because a user in 200 groups has 200 buckets under each
 * per-group limit.
 */
export const MAX_STORED_BYTES = 256 * 1_024;

/** Maximum number of expired jobs that one call of `capacity` returns. */
export const MAX_EXPIRED_PER_CALL = 16;

export type StoredJob = { readonly key: string; readonly job: Job };

/**
 * The result of storing a job.
 * - stored: the job was stored by this call or an earlier one. It may have been closed since.
 * - taken: another open job has the same key. Nothing was written.
 * - refused: the store rejected the job for the given reason. Nothing was written.
 */
export type PutResult =
  | { readonly kind: 'stored' }
  | { readonly kind: 'taken'; readonly job: Job }
  | { readonly kind: 'refused'; readonly reason: string };

export type Closing = {
  readonly key: string;
  /** See `decisionOf`. */
  readonly decision: string;
  /** An idempotency key for this attempt to close the job. */
  readonly claim: string;
  readonly corrections: readonly Correction[];
};

/**
 * Stores open jobs and notes.
 *
 * @throws Problem (as a rejection) from any method. A rejected write may have been applied, and is safe to retry.
 * @example
 * const { hasRoom } = await store.capacity();
 * const result = hasRoom ? await store.put(key, job) : undefined;
 */
export interface JobStore {
  /** Returns whether there is room for another job, and a batch of jobs older than JOB_LIFETIME_MS. */
  capacity(): Promise<{ readonly hasRoom: boolean; readonly expired: readonly StoredJob[] }>;
  put(key: string, job: Job): Promise<PutResult>;
  /** The open job with this key, if any. */
  get(key: string): Promise<Job | undefined>;
  /**
   * Atomically deletes a job and queues its corrections. Each correction is then applied at most once, by a process
   * that enforces the corrected limit. If several callers try to close the same job, exactly one `claim` resolves to
   * true.
   */
  close(closing: Closing): Promise<boolean>;
  /** Stores a note, and deletes the oldest if there are too many. */
  remember(key: string, note: string): Promise<void>;
  recall(key: string): Promise<string | undefined>;
}
