// Saves what sidecars hold of one shard's budgets, in etcd at /flyball/v1/budgets/shares/SHARD. No limit depends on it:
// shares are saved as used. It lets the next owner name what is lost with a sidecar that never reports to it.

import { isWhole } from '../../core/budgets/budget-action.ts';
import { parseBucketName } from '../../core/budgets/budget-name.ts';
import { isMap, listOf } from '../../core/common/plain-value.ts';
import type { HeldShare } from '../../core/lease/owner/held-share.ts';
import { claimKey } from '../membership/cluster-layout.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, MAX_WRITE_BYTES, type Store } from '../store/store.ts';
import type { Ownership } from './use-table.ts';

export const HELD_SHARES_PREFIX = `${KEY_PREFIX}v1/budgets/shares/`;

/** The pause between two writes. It is longer after a large one, because etcd keeps earlier values for a while. */
const LEAST_PAUSE_MS = 5_000;
const BYTES_PER_MS = 5;

const MAX_BYTES = MAX_WRITE_BYTES / 2;

/** The saved shares of a shard, as one ownership reads and writes them. Times are monotonic milliseconds. */
export class HeldSharesTable {
  readonly #store: Store;
  readonly #ownership: Ownership;
  readonly #key: string;
  /** The value in the store; undefined while that is unknown. */
  #saved: string | undefined;
  #dueMs = 0;

  constructor(store: Store, ownership: Ownership) {
    this.#store = store;
    this.#ownership = ownership;
    this.#key = HELD_SHARES_PREFIX + String(ownership.shard).padStart(2, '0');
  }

  /** What the last owner saved, without invalid entries. Rejects with the Problems of the store. */
  async load(): Promise<HeldShare[]> {
    const [entry] = (await this.#store.read(this.#key)).entries;
    this.#saved = entry?.value ?? toValue([]);
    return listOf(parseJsonMap(this.#saved).shares).flatMap((data) => parseHeldShare(data) ?? []);
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs;
  }

  /** Writes nothing if nothing has changed, or another replica owns the shard. Rejects as `load`. */
  async save(shares: readonly HeldShare[], nowMs: number): Promise<void> {
    const value = toValue(shares);
    this.#dueMs = nowMs + Math.max(LEAST_PAUSE_MS, value.length / BYTES_PER_MS);
    if (value === this.#saved) return;
    this.#saved = undefined;
    const { shard, epoch } = this.#ownership;
    await this.#store.write(
      [{ kind: 'unchanged', key: claimKey(shard), modRevision: epoch }],
      [{ kind: 'put', key: this.#key, value }],
    );
    this.#saved = value;
  }
}

/** If not all shares fit into one write, the largest ones. */
function toValue(shares: readonly HeldShare[]): string {
  const texts: string[] = [];
  let bytes = 0;
  for (const share of shares.toSorted((a, b) => b.units - a.units)) {
    const text = JSON.stringify(share);
    bytes += Buffer.byteLength(text);
    if (bytes > MAX_BYTES) break;
    texts.push(text);
  }
  return `{"shares":[${texts.join()}]}`;
}

function parseHeldShare(data: unknown): HeldShare | undefined {
  if (!isMap(data)) return undefined;
  const { sidecar, units, periodEndMs, persists } = data;
  const bucket = parseBucketName(data.bucket);
  if (bucket === undefined || typeof sidecar !== 'string' || !isWhole(units) || !isWhole(periodEndMs))
    return undefined;
  return { sidecar, bucket, units, periodEndMs, persists: persists === true };
}
