// Searches for budget keys that match user input.

import { KEY_PARTS } from '../call/call.ts';
import { isCustomPart } from '../call/custom-parts.ts';
import { policyLabel } from '../denial/denial.ts';
import type { BucketName } from '../key/durable-usage.ts';
import { fromBucketName } from '../key/key-name.ts';
import { OVERFLOW, toOverflowValues } from '../key/key-pool.ts';
import { toFlag } from '../stops/target-words.ts';
import { toKeyId } from '../view/limit-view.ts';
import { partsOfRule } from './budget-name.ts';

/** Maximum number of keys that a search returns: enough for a person to choose from. */
const MAX_FOUND = 10;

/**
 * `limit`: `NAMESPACE/POLICY/LIMIT`, `/POLICY/LIMIT`, or `POLICY/LIMIT` for any namespace. `LIMIT` alone is for any
 * policy, and `NAMESPACE//LIMIT` for any policy of a namespace. `key`: the values of some or all key parts.
 */
export type BudgetSearch = {
  readonly limit: string;
  readonly key: Readonly<Record<string, string>>;
  /** On a machine, selects among equally named budgets of several policy files. It is '' for the first of them. */
  readonly project?: string;
};

/** A search result. `rules` lists the ids of all budgets. `buckets` is a deduplicated subset of the matching keys. */
export type FoundBudgets = { readonly rules: readonly string[]; readonly buckets: readonly BucketName[] };

/** The `toKeyId` of a budget's bucket. */
export function keyIdOfBucket(bucket: BucketName): string {
  const { namespace, policy: name, unit = '', ...parts } = partsOfRule(bucket.ruleId);
  const [period, verifiedUser] = [bucket.ruleId.split('/').at(-1), bucket.key[1] || undefined];
  const policy = policyLabel({ namespace, name });
  return toKeyId({ ...parts, policy, unit, period, verifiedUser, key: valuesOfBucket(bucket) });
}

/** True if `limit` names this rule. */
export function isNamed(ruleId: string, limit: string): boolean {
  const parts = partsOfRule(ruleId);
  const prefixes = ['', `${parts.policy}/`, `${parts.namespace ?? ''}//`];
  return limit === parts.name || prefixes.some((prefix) => limit === prefix + parts.limit);
}

/** Returns the labels of the matching rules if `limit` omits the policy and is ambiguous; otherwise an empty list. */
export function ambiguousNames(rules: readonly string[], limit: string): string[] {
  if (/[^/]\/[^/]+$/.test(limit)) return [];
  const names = new Set(rules.filter((id) => isNamed(id, limit)).map((id) => partsOfRule(id).label));
  return names.size > 1 ? [...names] : [];
}

/**
 * Searches the `known` keys of these budgets. A budget without `per` has exactly one key, which exists even before the
 * first call. A search with the value OVERFLOW finds only overflow buckets, and no other search finds them.
 */
export function findBudgets(
  rules: readonly string[],
  known: (ruleId: string) => Iterable<BucketName>,
  search: BudgetSearch,
): FoundBudgets {
  const found = new Map<string, BucketName>();
  for (const id of rules.filter((each) => isNamed(each, search.limit))) {
    for (const name of matching(id, known, search))
      if (found.size < MAX_FOUND) found.set(JSON.stringify([id, name.key]), name);
  }
  return { rules, buckets: [...found.values()] };
}

/** Whether the search names an overflow bucket. */
export function isForOverflow({ key }: BudgetSearch): boolean {
  return Object.values(key).includes(OVERFLOW);
}

function* matching(
  id: string,
  known: (ruleId: string) => Iterable<BucketName>,
  search: BudgetSearch,
): Iterable<BucketName> {
  const { per } = partsOfRule(id);
  const only = { ruleId: id, kind: 'key', key: ['trusted', ''], payer: '' } as const;
  // A caller may name its session like an overflow bucket, which must not make that bucket ambiguous.
  const wantsOverflow = isForOverflow(search);
  for (const { ruleId, kind, key, payer } of per.length === 0 ? [only] : known(id)) {
    if (ruleId !== id || wantsOverflow === (kind === 'key')) continue;
    const values = kind === 'key' ? valuesOf(per, key) : valuesOfBucket({ ruleId, kind, key, payer });
    const isMatch = Object.entries(search.key).every(([part, value]) =>
      part === 'tool' ? values.tool?.toLowerCase() === value.toLowerCase() : values[part] === value,
    );
    if (isMatch) yield { ruleId, kind, key, payer };
  }
}

/** Maps each key part to its value. For a verified user, the session value also includes the user. */
export function valuesOf(
  per: readonly string[],
  [, user = '', ...values]: readonly string[],
): Record<string, string> {
  return {
    ...(user !== '' && { user }),
    ...Object.fromEntries(per.map((part, at) => [part, values[at] ?? ''])),
  };
}

/** Like `valuesOf`, for any kind of bucket. The values that differ between an overflow bucket's keys are OVERFLOW. */
export function valuesOfBucket(name: BucketName): Record<string, string> {
  const [{ per }, address] = [partsOfRule(name.ruleId), fromBucketName(name)];
  if (address.kind === 'key') return valuesOf(per, name.key);
  const sharer = address.kind === 'overflow' ? address.sharer : { agent: undefined, verifiedUser: OVERFLOW };
  return valuesOf(per, [address.trust, sharer.verifiedUser ?? '', ...toOverflowValues(per, sharer)]);
}

/** The namespace whose usage this bucket counts, or undefined if it spans several. */
export function namespaceOfBucket({ ruleId, kind, key }: BucketName): string | undefined {
  const { namespace, per } = partsOfRule(ruleId);
  return namespace ?? (kind === 'key' ? valuesOf(per, key).tenant : undefined);
}

/**
 * Formats a key as POSIX shell arguments: `team/day --agent coder`. The `name` form always includes the namespace, even
 * `default`, so it is unambiguous.
 */
export function toSearchWords(bucket: BucketName, form: 'label' | 'name'): string {
  return partsOfRule(bucket.ruleId)[form] + toKeyFlags(valuesOfBucket(bucket));
}

/** Formats key values as command-line flags, each preceded by a space. */
export function toKeyFlags(values: BudgetSearch['key']): string {
  return Object.entries(values)
    .map(
      ([part, value]) => ` ${isCustomPart(part) ? toFlag('key', `${part}=${value}`) : toFlag(part, value)}`,
    )
    .join('');
}

/** Reads a search from the parameters of a request. */
export function toSearch(
  query: Iterable<[string, string]> & { get(name: string): string | null },
): BudgetSearch {
  const given = [...query].filter(
    ([part]) => isCustomPart(part) || KEY_PARTS.some((fixed) => fixed === part),
  );
  return { limit: query.get('limit') ?? '', key: Object.fromEntries(given) };
}
