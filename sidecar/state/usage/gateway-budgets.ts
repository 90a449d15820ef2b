// Tells a gateway's spending from that of the user's runs, which also save theirs in the default state folder.
//
// Without a control plane, a gateway lists its budgets in the table `gateway_budget`. The first start with a control plane
// copies their spending to `moved_use`. Later starts use that copy, because only runs have spent since.

import { parseJsonText } from '../../../core/common/json-text.ts';
import { listOf } from '../../../core/common/plain-value.ts';
import type { KeySpending } from '../../../core/gateway/moved-usage.ts';
import type { SqliteFile } from '../sqlite-file.ts';
import { withUsageFile } from './usage-list.ts';

/**
 * Records that a gateway spends these budgets in the folder, so that the next move reads their usage again.
 * @throws Problem if the file cannot be used.
 */
export function noteGatewayBudgets(folder: string, ruleIds: readonly string[]): void {
  withUsageFile(folder, 'write', (file) => {
    if (ruleIds.length === 0 && !file.exists) return;
    file.inTransaction(() => {
      // The empty id shows that the list is complete, even if the gateway has no budget.
      for (const id of ['', ...ruleIds]) file.run('INSERT OR IGNORE INTO gateway_budget VALUES (?)', id);
      file.run('DELETE FROM moved_use');
    });
  });
}

/**
 * Returns the part of a folder's spending that gateways had when they left it. A gateway of version 0.7 listed no
 * budgets, so all of them count then.
 *
 * @throws Problem if the file cannot be used.
 */
export function selectGatewaySpending(folder: string, all: readonly KeySpending[]): KeySpending[] {
  return withUsageFile(folder, 'write', (file) => {
    const read = () => file.run('SELECT * FROM moved_use');
    const copyOnce = () => {
      // Another replica may have made the copy before this one got the lock.
      if (read().length === 0) saveMoved(file, all);
      return read();
    };
    const saved = read();
    return (saved.length > 0 ? saved : file.inTransaction(copyOnce))
      .filter((row) => row.rule_id !== '')
      .map((row) => ({
        ruleId: String(row.rule_id),
        kind: 'key',
        key: listOf(parseJsonText(String(row.key))).map(String),
        payer: String(row.payer),
        used: Number(row.used),
        periodEndMs: Number(row.period_end_ms),
      }));
  });
}

function saveMoved(file: SqliteFile, all: readonly KeySpending[]): void {
  const ids = new Set(file.run('SELECT rule_id FROM gateway_budget').map((row) => row.rule_id));
  const own = all.filter(({ ruleId }) => ids.size === 0 || ids.has(ruleId));
  // The row with the empty id shows that the copy was made, even if there was no spending.
  const mark = { ruleId: '', key: [], payer: '', used: 0, periodEndMs: 0 };
  for (const { ruleId, key, payer, used, periodEndMs } of [mark, ...own])
    file.run(
      'INSERT INTO moved_use VALUES (?, ?, ?, ?, ?)',
      ruleId,
      JSON.stringify(key),
      payer,
      used,
      periodEndMs,
    );
}
