// Keys by their prefix, as etcd is asked for them.

import type { IKeyValue } from 'etcd3';
import type { CallTerms, EtcdClient } from './etcd-client.ts';
import type { Entry, Reading } from './store.ts';

/** Entries of one answer: a policy may have a megabyte. */
const PAGE_ENTRIES = 200;

/** For each page etcd counts all keys that are left, so pages grow to this while entries are as small as the use of a bucket. */
const MAX_PAGE_ENTRIES = 5_000;
const SMALL_BYTES = 4_096;

/** All keys that begin with a prefix, as etcd writes that: up to the prefix whose last byte is one more. */
export function rangeOf(prefix: string): { readonly key: Buffer; readonly range_end: Buffer } {
  const end = Buffer.from(prefix);
  end[end.length - 1] = (end.at(-1) ?? 0) + 1;
  return { key: Buffer.from(prefix), range_end: end };
}

/** Everything below a prefix at one revision; never older than what was written before the call. */
export async function readRange(
  client: Pick<EtcdClient, 'call'>,
  terms: CallTerms,
  prefix: string,
): Promise<Reading> {
  const { key: first, range_end } = rangeOf(prefix);
  const entries: Entry[] = [];
  let key = first;
  let revision = 0;
  let limit = PAGE_ENTRIES;
  for (;;) {
    const request = { key, range_end, limit, revision };
    const page = await client.call(terms, (etcd, options) => etcd.kv.range(request, options));
    entries.push(...page.kvs.map(toEntry));
    // Later pages are asked for at the revision of the first.
    if (revision === 0) revision = Number(page.header.revision);
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return { revision, entries };
    key = Buffer.concat([last.key, Buffer.alloc(1)]);
    const areSmall = page.kvs.every(({ value }) => value.length <= SMALL_BYTES);
    limit = areSmall ? Math.min(2 * limit, MAX_PAGE_ENTRIES) : PAGE_ENTRIES;
  }
}

/** Revisions are whole numbers far below 2^53. */
export function toEntry({ key, value, create_revision, mod_revision }: IKeyValue): Entry {
  return {
    key: key.toString(),
    value: value.toString(),
    createRevision: Number(create_revision),
    modRevision: Number(mod_revision),
  };
}
