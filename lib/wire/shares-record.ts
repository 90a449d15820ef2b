// Converts one shard's saved shares and allowances to and from their JSON record in a sidecar's state file.

import { isMap, isNonNegativeInteger } from '../../core/common/plain-value.ts';
import type { SavedEqualAllowance } from '../../core/lease/sidecar/equal-allowance.ts';
import type { SavedAllowance } from '../../core/lease/sidecar/fallback-allowance.ts';
import type { SavedShare } from '../../core/lease/sidecar/saved-share.ts';
import type { SavedShares } from '../../core/lease/sidecar/share-holder.ts';

type SharesRecord = { readonly equalParts: readonly unknown[]; readonly shares: readonly unknown[] };
type Entry = Readonly<Record<string, unknown>>;

/** Encodes the state with the field names that released versions read. */
export function toSharesRecord({ equalAllowances, shares }: SavedShares): SharesRecord {
  return { equalParts: equalAllowances.map(toEntry), shares: shares.map(toEntry) };
}

/** Decodes a record, and drops its invalid entries. */
export function readSavedShares({ equalParts, shares }: SharesRecord): SavedShares {
  return {
    equalAllowances: equalParts.filter(isMap).map(fromEntry).filter(isEqualAllowance),
    shares: shares.filter(isMap).map(fromEntry).filter(isShare),
  };
}

/** Converts a record of format 1. That format stored only each bucket's allowance, which became usable after 2 s. */
export function fromFormat1(allowances: readonly (readonly [string, unknown])[]): SharesRecord {
  const defaults = { goodMs: 2_000, isCalm: false, level: 0, spent: 0, periodEndMs: 0 };
  const shares = allowances.map(([name, part]) => ({ bucket: JSON.parse(name), part, ...defaults }));
  return { equalParts: [], shares };
}

function toEntry({ allowance, validityMs, isLightlyUsed, ...rest }: SavedAllowance): Entry {
  return { part: allowance, goodMs: validityMs, isCalm: isLightlyUsed, ...rest };
}

function fromEntry({ part, goodMs, isCalm, ...rest }: Entry): Entry {
  return { ...rest, allowance: part, validityMs: goodMs, isLightlyUsed: isCalm };
}

function isEqualAllowance(saved: Entry): saved is SavedEqualAllowance {
  return hasAllowance(saved) && typeof saved.rule === 'string';
}

function isShare(saved: Entry): saved is SavedShare {
  if (!hasAllowance(saved) || !isNonNegativeInteger(saved.level) || !isNonNegativeInteger(saved.periodEndMs))
    return false;
  if (saved.burst !== undefined && !isNonNegativeInteger(saved.burst)) return false;
  return Array.isArray(saved.bucket) && saved.bucket.every((value) => typeof value === 'string');
}

function hasAllowance({ allowance, validityMs, isLightlyUsed, spent }: Entry): boolean {
  return (
    typeof allowance === 'number' &&
    allowance >= 0 &&
    allowance <= 1 &&
    isNonNegativeInteger(validityMs) &&
    isNonNegativeInteger(spent) &&
    typeof isLightlyUsed === 'boolean'
  );
}
