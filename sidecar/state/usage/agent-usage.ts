// Copies an agent's saved usage under per-agent limits.

import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import type { BucketName, UsageRecord } from '../../../core/key/durable-usage.ts';
import type { Row, SqliteFile } from '../sqlite-file.ts';
import { listPast, raisePast } from './budget-starts.ts';
import { parseRateName, parseSnapshot, RateTable } from './rate-table.ts';
import { listUsage, withUsageFile } from './usage-list.ts';
import { findRecord, toRow, UPSERT } from './usage-rows.ts';

/**
 * The index of the first `per` value in a key. The trust level and the verified user come before it (see key-name.ts).
 */
const FIRST_VALUE = 2;

/**
 * Copies the usage of agent `from` to agent `to` in one transaction. `from` keeps its usage, since other programs may
 * share that name. If both have usage in the same period, `combine` merges it. Returns the number of records.
 */
export function copyAgentUsage(
  directory: string,
  { from, to }: { readonly from: string; readonly to: string },
  combine: (copied: number, own: number) => number,
): number {
  const records = listUsage(directory).filter((record) => record.key[agentAt(record)] === from);
  const copy = (file: SqliteFile): number => {
    for (const record of records) {
      const renamed = rename(record, from, to);
      file.run(UPSERT, ...toRow(merge(renamed, findRecord(file, renamed), combine)));
    }
    const past = listPast(file).filter((record) => record.key[agentAt(record)] === from);
    for (const record of past) raisePast(file, rename(record, from, to));
    const rates = file
      .run('SELECT * FROM rate_state')
      .filter((row) => copyRate(file, row, { from, to }, combine));
    return records.length + past.length + rates.length;
  };
  return withUsageFile(directory, 'write', (file) =>
    file.exists ? file.inTransaction(() => copy(file)) : 0,
  );
}

function rename<Name extends BucketName>(name: Name, from: string, to: string): Name {
  const payer = name.payer.startsWith(`${from}\n`) ? to + name.payer.slice(from.length) : name.payer;
  return { ...name, key: name.key.with(agentAt(name), to), payer };
}

/** Returns false if the row is not that of the agent `from`. */
function copyRate(
  file: SqliteFile,
  row: Row,
  { from, to }: { readonly from: string; readonly to: string },
  combine: (copied: number, own: number) => number,
): boolean {
  const [name, snapshot] = [parseRateName(row), parseSnapshot(row)];
  if (name === undefined || snapshot === undefined || name.key[agentAt(name)] !== from) return false;
  const [rates, renamed] = [new RateTable(file), rename(name, from, to)];
  const { snapshot: own, lastMark } = rates.find(renamed);
  const used = combine(snapshot.capacity - snapshot.level, own === undefined ? 0 : own.capacity - own.level);
  const newer = own !== undefined && own.wallMs > snapshot.wallMs ? own : snapshot;
  const merged = { ...newer, mark: Math.max(lastMark, snapshot.mark) + 1, level: newer.capacity - used };
  rates.save(renamed, merged, 2 * Number(row.ttl_ms));
  return true;
}

function merge(
  copy: UsageRecord,
  own: UsageRecord | undefined,
  combine: (copied: number, own: number) => number,
): UsageRecord {
  if (own === undefined) return copy;
  if (own.periodEndMs !== copy.periodEndMs) return own.periodEndMs > copy.periodEndMs ? own : copy;
  return { ...(own.wallMs > copy.wallMs ? own : copy), used: combine(copy.used, own.used) };
}

/** The position of the agent in the key; -1 if it has none. */
function agentAt({ ruleId, kind }: BucketName): number {
  const at = partsOfRule(ruleId).per.indexOf('agent');
  if (at < 0) return -1;
  return kind === 'key' ? FIRST_VALUE + at : FIRST_VALUE;
}
