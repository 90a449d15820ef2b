// Converts saved usage to the keys that `keyOf` builds. Version 0.7 saved a record for each spelling of a tool's name.

import type { Extras } from '../bucket/extras.ts';
import type { UsageRecord } from '../key/durable-usage.ts';
import { toCanonicalValues } from '../key/key.ts';
import type { BucketName } from '../key/key-name.ts';
import { partsOfRule } from './budget-name.ts';
import { MAX_ENTRIES } from './change-extras.ts';

/** A bucket's canonical name, and everything that is saved under any spelling of it. */
export type Spellings<Saved> = { readonly name: BucketName; readonly saved: readonly Saved[] };

/** Finds the buckets that are saved under a name that is not canonical. */
export function findSpellings<Saved extends BucketName>(all: readonly Saved[]): Spellings<Saved>[] {
  const found = new Map<string, { name: BucketName; saved: Saved[] }>();
  for (const each of all) {
    const { ruleId, kind, key, payer } = each;
    if (kind !== 'key' || !ruleId.includes('tool')) continue;
    const canonical = [...key.slice(0, 2), ...toCanonicalValues(partsOfRule(ruleId).per, key.slice(2))];
    const name = { ruleId, kind, key: canonical, payer };
    found.getOrInsert([ruleId, ...canonical].join('\n'), { name, saved: [] }).saved.push(each);
  }
  return [...found.values()].filter(({ name, saved }) =>
    saved.some(({ key }) => key.join() !== name.key.join()),
  );
}

/**
 * Adds up the usage and the top-ups of a bucket's spellings, of which there must be at least one. A budget whose period
 * had ended before the newest record is omitted. The sum creates no debt, because each record had a limit of its own.
 */
export function addUpSpellings({ name, saved }: Spellings<UsageRecord>): UsageRecord {
  const lastMs = Math.max(...saved.map(({ wallMs }) => wallMs));
  const all = saved.filter(
    ({ idleEnd, periodEndMs }) => periodEndMs === 0 || (idleEnd?.atMs ?? periodEndMs) > lastMs,
  );
  const newest = (all.length > 0 ? all : saved).reduce((a, b) => (b.wallMs > a.wallMs ? b : a));
  if (all.length <= 1) return { ...newest, ...name };
  const extras = addUpExtras(all.flatMap((each) => each.extras ?? []));
  const most = Math.max(
    ...all.flatMap(({ used, mostAllowed }) => [used, mostAllowed + (extras?.units ?? 0)]),
  );
  const used = Math.min(most, sumOf(all, 'used'));
  // The breakdown of one record does not explain the sum.
  return { ...newest, ...name, used, extras, books: undefined };
}

function addUpExtras(all: readonly Extras[]): Extras | undefined {
  if (all.length === 0) return undefined;
  const entries = all.flatMap((each) => each.entries).sort((a, b) => a.atMs - b.atMs);
  const droppedMs = entries.at(-MAX_ENTRIES - 1)?.atMs ?? -1;
  return {
    units: sumOf(all, 'units'),
    resetUnits: sumOf(all, 'resetUnits'),
    fromMs: Math.max(droppedMs + 1, ...all.map(({ fromMs }) => fromMs)),
    entries: entries.slice(-MAX_ENTRIES),
  };
}

function sumOf<Field extends string>(all: readonly Readonly<Record<Field, number>>[], field: Field): number {
  return all.reduce((sum, each) => sum + each[field], 0);
}
