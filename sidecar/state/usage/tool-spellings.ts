// Moves the usage in `use.db` to the canonical keys of tools. See core/budgets/tool-spellings.ts.

import { msUntilFull } from '../../../core/bucket/rate-snapshot.ts';
import { addUpSpellings, findSpellings, type Spellings } from '../../../core/budgets/tool-spellings.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import type { BucketName } from '../../../core/key/key-name.ts';
import type { SqliteFile } from '../sqlite-file.ts';
import { parseRateName, RateTable } from './rate-table.ts';
import { BUCKET_CONDITION, parseRecord, toBucketValues, toRow, UPSERT } from './usage-rows.ts';

const TABLES = ['bucket_use', 'rate_state'];

/**
 * Replaces the rows of each tool's spellings with their sum. It writes nothing if all keys are canonical.
 * @throws Problem if the file cannot be used.
 */
export function mergeToolSpellings(file: SqliteFile): void {
  if (findIn(file).length === 0) return;
  file.inTransaction(() => {
    // Another process may have merged them before this one got the lock.
    for (const spellings of findIn(file)) merge(file, spellings);
  });
}

function findIn(file: SqliteFile): Spellings<BucketName>[] {
  const rowsOf = (table: string) => file.run(`SELECT * FROM ${table} WHERE rule_id GLOB '*[/+]tool[/+]*'`);
  return findSpellings([
    ...rowsOf('bucket_use').flatMap((row) => parseRecord(row) ?? []),
    ...rowsOf('rate_state').flatMap((row) => parseRateName(row) ?? []),
  ]);
}

function merge(file: SqliteFile, { name, saved }: Spellings<BucketName>): void {
  const rates = new RateTable(file);
  // A rate may have a row in each table.
  const names = [...new Map(saved.map((each) => [each.key.join('\n'), each])).values()];
  const records = names.flatMap((each): UsageRecord[] => {
    const usage = rates.usageOf(each);
    return usage === undefined ? [] : [{ ...name, ...usage }];
  });
  const sum = addUpSpellings({ name, saved: records });
  const [last] = names.flatMap((each) => rates.snapshotOf(each) ?? []).sort((a, b) => b.mark - a.mark);
  for (const each of names)
    for (const table of TABLES)
      file.run(`DELETE FROM ${table} WHERE ${BUCKET_CONDITION}`, ...toBucketValues(each));
  if (last === undefined) {
    file.run(UPSERT, ...toRow(sum));
    return;
  }
  const level = last.capacity + last.forgiven - sum.used;
  const snapshot = { ...last, mark: last.mark + 1, wallMs: sum.wallMs, level };
  rates.save(name, snapshot, msUntilFull(snapshot, Number(name.ruleId.split('/').at(-1))));
}
