// Reads the keys with a prefix from etcd, in pages.

import type { IKeyValue } from 'etcd3';
import type { CallTerms, EtcdClient } from './etcd-client.ts';
import type { Reading, StoreEntry } from './store.ts';

/** The size of the first page. A single policy can be a megabyte. */
const PAGE_ENTRIES = 200;

/**
 * The maximum page size. Large pages are cheaper, because etcd counts all remaining keys for each page. So pages grow
 * to this size when entries are small, such as saved usage.
 */
const MAX_PAGE_ENTRIES = 5_000;
const SMALL_BYTES = 4_096;

/**
 * Pages grow only while they arrive faster than this, and shrink otherwise. A large page takes many turns of the event
 * loop, so in a busy replica it would miss its deadline on every attempt.
 */
const FAST_MS = 250;

/** The etcd range of a prefix. It ends at the prefix with its last byte incremented. */
export function rangeOf(prefix: string): { readonly key: Buffer; readonly range_end: Buffer } {
  const end = Buffer.from(prefix);
  end[end.length - 1] = (end.at(-1) ?? 0) + 1;
  return { key: Buffer.from(prefix), range_end: end };
}

/** Reads all keys below a prefix at one revision. It sees every write that finished before the call. */
export async function readRange(
  client: Pick<EtcdClient, 'call' | 'clock'>,
  terms: CallTerms,
  prefix: string,
): Promise<Reading> {
  const { key: first, range_end } = rangeOf(prefix);
  const entries: StoreEntry[] = [];
  let key = first;
  let revision = 0;
  let limit = PAGE_ENTRIES;
  for (;;) {
    const request = { key, range_end, limit, revision };
    const startMs = client.clock.nowMs();
    const page = await client.call(terms, (etcd, options) => etcd.kv.range(request, options));
    entries.push(...page.kvs.map(toEntry));
    // Request later pages at the first page's revision.
    if (revision === 0) revision = Number(page.header.revision);
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return { revision, entries };
    key = Buffer.concat([last.key, Buffer.alloc(1)]);
    const areSmall = page.kvs.every(({ value }) => value.length <= SMALL_BYTES);
    const next = client.clock.nowMs() - startMs < FAST_MS ? 2 * limit : Math.floor(limit / 2);
    limit = areSmall ? Math.max(PAGE_ENTRIES, Math.min(next, MAX_PAGE_ENTRIES)) : PAGE_ENTRIES;
  }
}

/** Converts an etcd key-value pair. Revisions are far below 2^53, so they fit in a number. */
export function toEntry({ key, value, create_revision, mod_revision }: IKeyValue): StoreEntry {
  return {
    key: key.toString(),
    value: value.toString(),
    createRevision: Number(create_revision),
    modRevision: Number(mod_revision),
  };
}
