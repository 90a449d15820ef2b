// The spending that a gateway brings from its state folder to a control plane.
//
// The gateway states totals, and the control plane charges only the part that it has not charged before. So a move can
// be repeated at any point.

import type { SavedUsage } from '../bucket/saved-usage.ts';
import { parseBucketName, partsOfRule } from '../budgets/budget-name.ts';
import { namespaceOfBucket } from '../budgets/budget-search.ts';
import { isNonNegativeInteger, mapOf } from '../common/plain-value.ts';
import type { BucketName } from '../key/key-name.ts';
import type { LimitRule } from '../policy/plan.ts';

/** The most entries in one request. Even with the longest keys, they fit in one message and in one write to etcd. */
export const MAX_MOVED_PER_REQUEST = 48;

/** What one key has spent in one period. */
export type KeySpending = BucketName & Pick<SavedUsage, 'used' | 'periodEndMs'>;

export type MovedUsage = {
  /** Identifies the state folder, the key and the period, in 16 hexadecimal digits. */
  readonly id: string;
  readonly bucket: BucketName;
  readonly used: number;
  /** The end of the period, as a finite number. */
  readonly untilMs: number;
};

/**
 * Returns the spending that belongs to a budget of the control plane, under that budget's id. Its policy may have had
 * another kind, namespace or project before. If several records fit a key, the highest counts.
 */
export function findSpendingOf(
  rule: LimitRule,
  saved: readonly KeySpending[],
  namespace: string,
): KeySpending[] {
  const ending = `/${rule.id.split('/').slice(-5).join('/')}`;
  const alike = saved.filter(({ ruleId }) => ruleId.endsWith(ending));
  const exact = alike.filter(({ ruleId }) => partsOfRule(ruleId).namespace === rule.namespace);
  const highest = new Map<string, KeySpending>();
  for (const record of exact.length > 0 ? exact : alike) {
    const own = { ...record, ruleId: rule.id };
    // A key's usage follows it from one trust to the other.
    const key = JSON.stringify(own.key.slice(1));
    if (isOfNamespace(own, namespace) && own.used > (highest.get(key)?.used ?? 0)) highest.set(key, own);
  }
  return [...highest.values()];
}

/** Whether a gateway in this namespace may charge the bucket. */
export function isOfNamespace(bucket: BucketName, namespace: string): boolean {
  return (namespaceOfBucket(bucket) ?? namespace) === namespace;
}

/** Parses the entries of a request from JSON data. Returns undefined if any is invalid, or if there are too many. */
export function parseMovedUsage(data: unknown): MovedUsage[] | undefined {
  if (!Array.isArray(data) || data.length > MAX_MOVED_PER_REQUEST) return undefined;
  const entries = data.flatMap((each) => {
    const { id, bucket: name, used, untilMs } = mapOf(each);
    const bucket = parseBucketName(name);
    if (typeof id !== 'string' || !/^[\da-f]{16}$/.test(id) || bucket === undefined) return [];
    return isNonNegativeInteger(used) && isNonNegativeInteger(untilMs) ? { id, bucket, used, untilMs } : [];
  });
  return new Set(entries.map(({ id }) => id)).size === data.length ? entries : undefined;
}
