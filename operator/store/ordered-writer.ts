// Keeps the writes of one writer in order. A write that timed out may still be applied much later. So each write
// updates a sequence key that the next one checks, and a late write fails its condition.

import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import {
  isAsRead,
  type Reading,
  type Store,
  type StoreChange,
  type WriteCondition,
  type Written,
} from './store.ts';
import { toWriteParts } from './write-parts.ts';

/** Writes below a prefix that has no other writer. */
export class OrderedWriter {
  readonly #store: Store;
  readonly #key: string;
  readonly #fence: () => readonly WriteCondition[];
  /** Revision of the newest write; 0 before the first. */
  #lastRevision = 0;

  /** `fence` returns the conditions that every write must satisfy. */
  constructor(store: Store, prefix: string, fence: () => readonly WriteCondition[] = () => []) {
    this.#store = store;
    this.#key = `${prefix}turn`;
    this.#fence = fence;
  }

  /** The revision of the newest write; 0 before the first. */
  get revision(): number {
    return this.#lastRevision;
  }

  /** The condition that the newest write in the store is the one at `revision`. */
  get unchanged(): WriteCondition {
    return isAsRead(this.#key, this.#lastRevision === 0 ? undefined : { modRevision: this.#lastRevision });
  }

  /** Resumes the sequence of the prefix's earlier writers, and returns their entries. */
  resume({ entries }: Reading): Reading['entries'] {
    this.#lastRevision = entries.find(({ key }) => key === this.#key)?.modRevision ?? 0;
    return entries.filter(({ key }) => key !== this.#key);
  }

  /** Creates the sequence key, so that later writers know that they are not the first. Returns false if it existed. */
  async begin(): Promise<boolean> {
    if (this.#lastRevision !== 0) return false;
    await this.#writePart([]);
    return true;
  }

  /**
   * Writes changes, in several transactions if necessary. Must not be called concurrently.
   *
   * @throws Problem (CONFLICT) if the fence does not hold, or the store's error. Some changes may have been written.
   */
  async write(changes: Iterable<StoreChange>): Promise<void> {
    for (const part of toWriteParts(changes)) await this.#writePart(part);
  }

  async #writePart(changes: readonly StoreChange[]): Promise<void> {
    const key = this.#key;
    const isNext = this.unchanged;
    const write = (): Promise<Written> =>
      this.#store.write([...this.#fence(), isNext], [...changes, { kind: 'put', key, value: '' }]);
    // Retry once: usually the write was lost in an etcd leader change. If it was applied, the retry is a conflict.
    const written = await write().catch((error: unknown) => {
      if (toProblem(error).code === 'UNAVAILABLE') return write();
      throw error;
    });
    if (written.kind === 'written') {
      this.#lastRevision = written.revision;
      return;
    }
    const { entries } = await this.#store.read(key);
    const newest = entries[0]?.modRevision ?? 0;
    if (newest === this.#lastRevision)
      throw new Problem('CONFLICT', 'another replica has taken over writing these keys');
    // An earlier write by this writer was applied, even though no response arrived.
    this.#lastRevision = newest;
    await this.#writePart(changes);
  }
}
