// The identity of a share, and what it needs from the sidecar that holds it.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { BucketTable } from '../../bucket/bucket-table.ts';
import type { LimitTables } from '../../decide/shared-buckets.ts';
import type { KeyTable } from '../../key/key-table.ts';
import type { LimitStatusReader } from '../../view/limit-status.ts';
import type { BucketOfCall } from '../protocol/share-messages.ts';
import type { AllowanceContext } from './fallback-allowance.ts';

/** State shared by all of a sidecar's shares in one shard. */
export type ShareContext = AllowanceContext & {
  readonly buckets: BucketTable;
  readonly statuses: LimitStatusReader;
  readonly keys: Pick<KeyTable, 'ruleOf' | 'ruleAt'>;
  readonly reservedOf: LimitTables['reservedOf'];
  /** True while the owner may have changed. */
  isInDoubt(): boolean;
  /** Whether state is saved for the next start. */
  persists(): boolean;
  /** Makes a report due immediately. */
  hurry(): void;
  /** Saves the state for the next start, synchronously. */
  saveNow(nowMs: number): void;
};

/** Identifies a share: its bucket, and the sidecar's number for it. */
export type ShareName = {
  readonly number: number;
  readonly row: BucketIndex;
  readonly of: BucketOfCall;
  /** True if the share is extra, meaning that there was no room for it in reports or in the saved state. */
  readonly isExtra: boolean;
};
