// What a decider tells the component that saves its usage.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { SavedUsage } from '../bucket/saved-usage.ts';
import type { BucketName } from './key-name.ts';

/**
 * Follows a decider's buckets to determine what must be saved. `DurableUsage` does so for the owner of shared limits,
 * and `MachineUsage` for a process with a state folder. Buckets that are not saved are ignored.
 */
export interface UsageTracker {
  /** Call when a bucket is created. `saved` is the usage from which it was restored. */
  track(row: BucketIndex, name: BucketName, saved: SavedUsage | undefined): void;
  /** Call when the bucket's limit has changed. */
  reshaped(row: BucketIndex): void;
  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void;
  /** Marks these buckets as charged or refunded. */
  touch(rows: ArrayLike<BucketIndex>): void;
  /** Like `touch`, but the record is written even if it still covers the usage. */
  rewrite(row: BucketIndex): void;
  /** True if the bucket began with usage that was saved earlier, or by another process. */
  isResumed(row: BucketIndex): boolean;
  /** True if this budget's top-ups differ from the saved ones. */
  hasUnsavedExtras(row: BucketIndex): boolean;
  /** Loads what other processes have changed in these buckets. Call it before reading or changing them. */
  refresh?(rows: ArrayLike<BucketIndex>): void;
  /** Like `refresh`, for background work, which may be refused. Returns whether the bucket is up to date. */
  tryRefresh?(row: BucketIndex): boolean;
}
