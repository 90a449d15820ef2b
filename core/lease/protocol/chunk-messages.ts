// The messages with which a cluster's owner draws chunks of budgets from the hub. See docs/project/lease-design.md.
// A chunk is leased like a share of slots: it does not expire within its period, and is saved before it is told.
// Invariant: amounts are totals of one key and period, so lost and repeated messages do no harm.

import type { Chunk, ChunkAccount } from '../../bucket/chunk.ts';
import type { BucketName } from '../../key/durable-use.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { ShareAnswer } from './share-messages.ts';

/** The most chunks in one message. */
export const MOST_CHUNKS = 100;

/** A cluster's report of one chunk. `periodEndMs: 0` closes a chunk whose rule is removed and whose period is over. */
export type ChunkReport = Omit<Chunk, 'untilMs'> & {
  readonly name: BucketName;
  /** The unspent units, with those in sidecars' shares. */
  readonly level: number;
  /** Units that were used or leased to sidecars beyond the chunk. */
  readonly debt: number;
  /** The units that the cluster wants to hold: an hour of its use or five calls, and what waiting calls need. */
  readonly wanted: number;
  /** What waiting calls need beyond `level`. */
  readonly lacking: number;
};

/** The hub's answer about one chunk. With a `refusal` it only repeats the name, holder and period. */
export type ChunkAnswer = Omit<ChunkAccount, 'cluster' | 'spent'> &
  Pick<ShareAnswer, 'share' | 'elsewhere'> & {
    readonly name: BucketName;
    readonly refusal?: 'unknown' | 'period' | 'overflow' | undefined;
  };

/** The request of one shard's owner. */
export type Draw = {
  readonly shard: number;
  /** As in the last reply; '' before the first. */
  readonly session: string;
  /** With this request, the cluster has reported every chunk of the shard in this session. */
  readonly isComplete: boolean;
  readonly chunks: readonly ChunkReport[];
};

/** A new `session` asks the cluster to report every chunk. */
export type DrawReply = { readonly session: string; readonly chunks: readonly ChunkAnswer[] };

/** The clusters that must report before the hub leases anything of a rule. The id '' stands for every rule. */
export type Awaited = readonly (readonly [cluster: string, ruleId: string])[];

/** The part that an owner plays for budgets over all clusters. `id` is unique to one ownership. */
export type ChunkRole = { readonly id: string } & (
  | { readonly kind: 'cluster' }
  | { readonly kind: 'hub'; readonly clusters: readonly string[]; readonly awaited: Awaited | undefined }
);

/** What one cluster has spent and holds of one key of a budget, and the time since it last drew. */
export type ClusterSpend = {
  readonly cluster: string;
  readonly rule: LimitRule;
  /** The values of `rule.per`. */
  readonly key: readonly string[];
  readonly spent: number;
  readonly held: number;
  readonly silentMs: number;
};
