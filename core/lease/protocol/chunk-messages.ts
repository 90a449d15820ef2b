// The messages with which a cluster's owner requests budget chunks from the hub (a "draw"). See
// design/lease-design.md. A chunk is leased like a share of slots: it does not expire within its period, and is
// saved before it is sent. Invariant: amounts are cumulative totals per key and period, so lost and duplicated messages
// are harmless.

import type { Chunk, ChunkAccount } from '../../bucket/chunk.ts';
import type { BucketName } from '../../key/durable-usage.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { ShareReply } from './share-messages.ts';

/** Maximum number of chunks in one message. */
export const MAX_CHUNKS = 100;

/**
 * A cluster's report of one chunk. The cluster sends `periodEndMs: 0` to close the chunk once its rule has been removed
 * and its period has ended.
 */
export type ChunkReport = Omit<Chunk, 'untilMs'> & {
  readonly name: BucketName;
  /** The unspent units, including those in sidecars' shares. */
  readonly level: number;
  /** Units that were used or leased to sidecars beyond the chunk. */
  readonly debt: number;
  /**
   * The number of units that the cluster wants to hold. It covers one hour of usage or five calls, as well as the needs
   * of waiting calls.
   */
  readonly wanted: number;
  /** The units that waiting calls need beyond `level`. */
  readonly lacking: number;
};

/** The hub's reply about one chunk. If `refusal` is set, the reply only echoes the name, holder and period. */
export type ChunkReply = Omit<ChunkAccount, 'cluster' | 'spent'> &
  Pick<ShareReply, 'share' | 'elsewhere'> & {
    readonly name: BucketName;
    readonly refusal?: 'unknown' | 'period' | 'overflow' | undefined;
  };

/** A request to the hub from one shard's owner. */
export type Draw = {
  readonly shard: number;
  /** The session from the hub's last reply; '' before the first reply. */
  readonly session: string;
  /** True if, with this request, the cluster has reported all of the shard's chunks in this session. */
  readonly isComplete: boolean;
  readonly chunks: readonly ChunkReport[];
};

/** The hub's reply to a draw. If `session` has changed, the cluster must report every chunk again. */
export type DrawReply = { readonly session: string; readonly chunks: readonly ChunkReply[] };

/** The clusters that must report before the hub leases any units of a rule. The rule id '' represents every rule. */
export type Awaited = readonly (readonly [cluster: string, ruleId: string])[];

/** An owner's role for multi-cluster budgets. `id` is unique to one term as shard owner. */
export type ChunkRole = { readonly id: string } & (
  | { readonly kind: 'cluster' }
  | { readonly kind: 'hub'; readonly clusters: readonly string[]; readonly awaited: Awaited | undefined }
);

/** One cluster's spent and leased units for one key of a budget, and the time since its last draw. */
export type ClusterSpend = {
  readonly cluster: string;
  readonly rule: LimitRule;
  /** The values of `rule.per`. */
  readonly key: readonly string[];
  readonly spent: number;
  readonly held: number;
  readonly silentMs: number;
};
