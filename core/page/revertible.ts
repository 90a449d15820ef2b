// Finds the top-ups of which an undo would still revert something. The rules are those of `changeExtras`.

import { isDone } from '../budgets/budget-action.ts';
import { partsOfRule } from '../budgets/budget-name.ts';
import { keyIdOfBucket } from '../budgets/budget-search.ts';
import { MAX_ENTRIES } from '../budgets/change-extras.ts';
import { type HistoryRecord, isWriteOff } from '../budgets/write-off.ts';
import type { BucketName } from '../key/durable-usage.ts';
import { toKeyId } from '../view/limit-view.ts';
import type { PageLimit } from './page-source.ts';
import { toSteps } from './shown-limits.ts';

/** Returns the revertible top-ups and resets among `records`, which are oldest first, by their ids. */
export function findRevertible(
  records: readonly HistoryRecord[],
  limits: readonly PageLimit[],
): Map<string, BucketName> {
  const raised = new Map(
    limits.filter(({ extra = 0 }) => Number(extra) > 0).map((each) => [toKeyId(each), each]),
  );
  const done = records.filter((record) => !isWriteOff(record) && isDone(record.result));
  const found = new Map<string, BucketName>();
  for (const own of Map.groupBy(done, ({ act }) =>
    JSON.stringify([act.bucket.ruleId, act.bucket.key]),
  ).values()) {
    const bucket = own[0]?.act.bucket;
    const limit = bucket && raised.get(keyIdOfBucket(bucket));
    if (bucket === undefined || limit === undefined) continue;
    const { unit = 'Requests' } = partsOfRule(bucket.ruleId);
    // Top-ups of earlier periods are not part of `extra`, so nothing is left for them.
    const unspent = Math.min(toSteps(unit, limit.remaining), toSteps(unit, limit.extra ?? 0));
    for (const id of findUnspent(own, unspent)) found.set(id, bucket);
  }
  return found;
}

/** Yields the ids of one key's top-ups that have a part of its `unspent` units. Later top-ups are spent last. */
function* findUnspent(records: readonly HistoryRecord[], unspent: number): Iterable<string> {
  const reverted = new Map<string, number>();
  let left = unspent;
  for (const { act, result } of records.slice(-MAX_ENTRIES).reverse()) {
    const units = isDone(result) ? result.units : 0;
    if (act.kind === 'undo') reverted.set(act.of, (reverted.get(act.of) ?? 0) + units);
    const kept = act.kind === 'undo' ? 0 : units - (reverted.get(act.id) ?? 0);
    if (Math.min(kept, left) > 0) yield act.id;
    left -= kept;
  }
}
