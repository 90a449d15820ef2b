// Bounds the budget history in etcd. An incident is kept or deleted whole, together with its refunds. Large incidents
// have a bound of their own, so that one crash displaces no other history.

import { parseIncident } from '../../core/budgets/budget-action.ts';
import type { Incident } from '../../core/budgets/incident.ts';
import { giveBackId } from '../../core/budgets/write-off.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { WRITE_OFFS_PREFIX } from '../shards/shard-store.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { deleteUnchanged, type Store, type StoreEntry } from '../store/store.ts';
import { ACTIONS_PREFIX, readIncidents } from './budget-register.ts';

/** An incident with more write-offs than this is large. */
const MAX_SMALL = 100;

/**
 * Keeps the newest `maxRecords` changes, as many write-offs of small incidents, and twice as many of large ones. An
 * incident that crosses its bound is kept.
 *
 * @throws If the store operation fails.
 */
export async function pruneBudgetHistory(store: Store, maxRecords: number, log: Log): Promise<void> {
  // Read the changes first, so that the write-off of every refund among them is read too.
  const changes = (await store.read(ACTIONS_PREFIX)).entries;
  const { entries } = await store.read(WRITE_OFFS_PREFIX);
  const incidents = readIncidents(entries);
  const small = incidents.filter(({ length }) => length <= MAX_SMALL);
  const large = incidents.filter(({ length }) => length > MAX_SMALL);
  const old = [...oldestOf(small, maxRecords), ...oldestOf(large, 2 * maxRecords)].flat();
  const oldKeys = new Set(old.map(({ act: action }) => WRITE_OFFS_PREFIX + action.id));
  await deleteUnchanged(
    store,
    entries.filter(({ key }) => oldKeys.has(key)),
  );
  if (old.length > 0)
    log.warn('deleted the oldest incidents from the budget history: they can no longer be refunded', {
      count: old.length,
    });
  // The record of a refund prevents a second one, so it is kept for as long as its write-off exists.
  const remaining =
    old.length === 0 ? incidents : readIncidents((await store.read(WRITE_OFFS_PREFIX)).entries);
  const needed = new Set(remaining.flat().map((writeOff) => ACTIONS_PREFIX + giveBackId(writeOff)));
  const others = changes.filter(({ key }) => !needed.has(key)).sort((a, b) => b.modRevision - a.modRevision);
  await deleteUnchanged(store, [
    ...others.filter(isRefund),
    ...others.filter((each) => !isRefund(each)).slice(maxRecords),
  ]);
}

function isRefund({ value }: StoreEntry): boolean {
  return parseIncident(parseJsonMap(value)).incident !== undefined;
}

/** The incidents that are followed by at least `count` newer write-offs. */
function oldestOf(incidents: readonly Incident[], count: number): Incident[] {
  let newer = incidents.reduce((sum, { length }) => sum + length, 0);
  return incidents.filter(({ length }) => {
    newer -= length;
    return newer >= count;
  });
}
