// The state that one owner of a shard hands to the next through etcd: the usage, and the shares leased to sidecars.
// Invariant: a write-off is saved together with the usage that includes it. If the owner stops before saving, the next
// owner detects the loss again.

import type { BucketName, DueUsage, UsageRecord } from '../../core/key/durable-usage.ts';
import type { ShareRecord } from '../../core/lease/owner/share-record.ts';
import type { OwnerStart } from '../../core/lease/owner/takeover.ts';
import type { BudgetLoss } from '../../core/notices/write-off-notices.ts';
import { KEY_PREFIX, type Store, type StoreChange } from '../store/store.ts';
import type { QueuedCorrections } from './correction-queue.ts';
import type { Ownership } from './ownership.ts';
import { ShareRecordTable } from './share-record-table.ts';
import { type SavedShard, UsageTable } from './usage-table.ts';

export const WRITE_OFFS_PREFIX = `${KEY_PREFIX}v1/budgets/write-offs/`;

/** Records that must be written atomically with the usage that includes them. */
export type BookEntries = {
  readonly losses: readonly BudgetLoss[];
  /** The queued corrections that were applied. */
  readonly corrected: readonly QueuedCorrections[];
};

/** The exact state of an owner that has stopped granting. */
export type ExactState = BookEntries & {
  readonly epoch: number;
  readonly use: DueUsage | undefined;
  readonly heldShares: readonly ShareRecord[];
};

/** The usage and share tables for one ownership epoch. Methods propagate their errors. */
export class ShardStore {
  readonly heldShares: ShareRecordTable;
  readonly #ownership: Ownership;
  readonly #usage: UsageTable;
  readonly #onListed: (loss: BudgetLoss) => void;

  /** `onListed` is called for each loss once it is in the history. */
  constructor(store: Store, ownership: Ownership, onListed: (loss: BudgetLoss) => void) {
    this.#onListed = onListed;
    this.#ownership = ownership;
    this.#usage = new UsageTable(store, ownership);
    this.heldShares = new ShareRecordTable(store, ownership);
  }

  /**
   * Loads the new owner's initial state. `unsaved` is the state that this replica had when it lost the shard. If no
   * other replica has served the shard since, that state replaces the usage that was saved in advance.
   */
  async begin(
    unsaved: ExactState | undefined,
    wallMs: number,
  ): Promise<SavedShard & Pick<OwnerStart, 'heldShares' | 'isFinal'>> {
    let [use, { shares, epoch, isFinal }] = await Promise.all([
      this.#usage.load(wallMs),
      this.heldShares.load(),
    ]);
    if (unsaved !== undefined && unsaved.epoch === epoch) {
      isFinal = await this.#saveExactly(unsaved);
      use = await this.#usage.load(wallMs);
      shares = unsaved.heldShares;
    }
    await this.heldShares.begin(shares);
    return { ...use, heldShares: shares, isFinal };
  }

  /**
   * Continues the ownership on a later claim. Rejects unless both tables are as this owner left them. Every owner writes
   * the share table before it serves, so success proves that no other replica has served the shard. Call it only after
   * `begin`, and while no other write is running.
   */
  async resume(claimRevision: number): Promise<void> {
    await this.heldShares.confirm([this.#ownership.fenceAt(claimRevision), this.#usage.unchanged]);
    this.#ownership.continueOn(claimRevision);
  }

  /** Saves pending usage, and then deletes the `delivered` last reports. Must not be called concurrently. */
  async save(
    due: Pick<DueUsage, 'forgotten' | 'records'>,
    entries: BookEntries,
    delivered: readonly string[] = [],
  ): Promise<void> {
    await this.#usage.save(withCorrectedFirst(due, entries), toWrites(entries), delivered);
    for (const loss of entries.losses) this.#onListed(loss);
  }

  /** Saves the state for the next owner. `handover` is the usage of buckets that are not otherwise saved. */
  async end(state: ExactState, handover: readonly UsageRecord[] | undefined): Promise<void> {
    const isFinal = await this.#saveExactly(state);
    if (handover !== undefined) await this.#usage.handOver(handover);
    await this.heldShares.end(state.heldShares, isFinal);
  }

  /** Resolves to false if there are too many buckets to save them all. */
  async #saveExactly({ use, ...entries }: ExactState): Promise<boolean> {
    const isComplete = use !== undefined && (await this.#usage.saveLast(use, toWrites(entries)));
    for (const loss of entries.losses) this.#onListed(loss);
    return isComplete;
  }
}

/** A large save takes several writes, and the first of them deletes the corrections from their queue. */
function withCorrectedFirst(
  due: Pick<DueUsage, 'forgotten' | 'records'>,
  { corrected }: BookEntries,
): typeof due {
  if (corrected.length === 0) return due;
  const nameOf = ({ ruleId, key }: BucketName): string => JSON.stringify([ruleId, key]);
  const names = new Set(
    corrected.flatMap(({ corrections }) => corrections.map(({ bucket }) => nameOf(bucket))),
  );
  const isCorrected = Map.groupBy(due.records, (each) => names.has(nameOf(each)));
  return { ...due, records: [true, false].flatMap((is) => isCorrected.get(is) ?? []) };
}

function toWrites({ losses, corrected }: BookEntries): StoreChange[] {
  const listings = losses
    .flatMap(({ writeOffs }) => writeOffs)
    .map(
      (each): StoreChange => ({
        kind: 'put',
        key: WRITE_OFFS_PREFIX + each.act.id,
        value: JSON.stringify(each),
      }),
    );
  return [...listings, ...corrected.map(({ key }): StoreChange => ({ kind: 'delete', key }))];
}
