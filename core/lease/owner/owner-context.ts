// State shared by all components of one `ShardOwner`.

import type { Decider } from '../../decide/decider.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { ShardBooks } from './shard-books.ts';
import type { Takeover } from './takeover.ts';
import type { OwnerTuning } from './tuning.ts';

export type OwnerContext = {
  /** Holds the buckets, and decides reserve requests. */
  readonly decider: Decider;
  readonly takeover: Takeover;
  readonly books: ShardBooks;
  readonly tuning: OwnerTuning;
  /** The sidecars that have contacted this owner, and whose first report is still to come. */
  readonly joining: Pick<ReadonlySet<string>, 'size'>;
  /** Schedules a reply with the sidecar's shares. */
  notify(sidecar: string): void;
  /** The weight of the sidecar's priority under this limit. */
  weightOf(sidecar: string, namespace: string, rule: LimitRule): number;
};
