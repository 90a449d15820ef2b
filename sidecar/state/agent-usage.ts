// Finds and copies an agent's saved usage under per-agent limits.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { BUCKET_CONDITION, toRecord, toRow, UPSERT } from './usage-database.ts';
import { inTransaction, listUsage } from './usage-list.ts';

/**
 * The index of the first `per` value in a key. The trust level and the verified user come before it (see key-name.ts).
 */
const FIRST_VALUE = 2;

/**
 * Returns the saved records whose key contains this agent.
 * @throws Problem in the same cases as `listUsage`.
 */
export function listAgentUsage(directory: string, agent: string): UsageRecord[] {
  return listUsage(directory).filter((record) => record.key[agentAt(record)] === agent);
}

/**
 * Copies the usage of agent `from` to agent `to` in one transaction. `from` keeps its usage, since other programs may
 * share that name. If both have usage in the same period, `combine` merges it. Returns the number of records.
 */
export function copyAgentUsage(
  directory: string,
  { from, to }: { readonly from: string; readonly to: string },
  combine: (copied: number, own: number) => number,
): number {
  const records = listAgentUsage(directory, from);
  if (records.length === 0) return 0;
  inTransaction(directory, ({ database, file }) => {
    const select = database.prepare(`SELECT * FROM bucket_use WHERE ${BUCKET_CONDITION}`);
    for (const record of records) {
      const key = record.key.with(agentAt(record), to);
      const payer = record.payer.startsWith(`${from}\n`)
        ? to + record.payer.slice(from.length)
        : record.payer;
      const row = select.get(record.ruleId, record.kind, JSON.stringify(key));
      const merged = merge({ ...record, key, payer }, row && toRecord(row, file), combine);
      database.prepare(UPSERT).run(...toRow(merged));
    }
  });
  return records.length;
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
function agentAt({ ruleId, kind }: UsageRecord): number {
  const at = partsOfRule(ruleId).per.indexOf('agent');
  if (at < 0) return -1;
  return kind === 'key' ? FIRST_VALUE + at : FIRST_VALUE;
}
