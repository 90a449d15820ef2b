// Moves the keys of Flyball to another prefix, so that several installations can share one etcd. All other code, and
// every backup, knows only KEY_PREFIX. So a backup can be restored below any prefix.

import { KEY_PREFIX, type Reading, type Store } from './store.ts';

/** A view of `store` in which the keys below `prefix` appear below KEY_PREFIX. It takes no other keys. */
export function withPrefix(store: Store, prefix: string): Store {
  const toStored = (key: string): string => prefix + key.slice(KEY_PREFIX.length);
  const move = <Keyed extends { readonly key: string }>(each: Keyed): Keyed => ({
    ...each,
    key: toStored(each.key),
  });
  const fromStored = ({ revision, entries }: Reading): Reading => ({
    revision,
    entries: entries.map((entry) => ({ ...entry, key: KEY_PREFIX + entry.key.slice(prefix.length) })),
  });
  return {
    get health() {
      return store.health;
    },
    read: (key) => store.read(toStored(key)).then(fromStored),
    write: (conditions, changes) => store.write(conditions.map(move), changes.map(move)),
    lease: (ttlMs, lost) => store.lease(ttlMs, lost),
    watch: (key, changed) => store.watch(toStored(key), (reading) => changed(fromStored(reading))),
    close: () => store.close(),
  };
}
