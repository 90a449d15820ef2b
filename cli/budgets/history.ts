// The logic and output of `budget history`.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { namespaceOfBucket } from '../../core/budgets/budget-search.ts';
import { describeKeys, describeReason, toEntries, toTotals } from '../../core/budgets/incident.ts';
import {
  giveBackId,
  type HistoryRecord,
  isWriteOff,
  toGiveBackWords,
  type WriteOff,
  whyNotCounted,
} from '../../core/budgets/write-off.ts';
import { quoted } from '../../core/stops/target-words.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { EXIT } from '../command/command.ts';
import { outStyle } from '../command/output-style.ts';
import { toLocalTime } from '../terminal/local-time.ts';
import { tableLines } from '../terminal/table.ts';
import { describeBucket, describeUnits, MAX_LINE } from './budget-words.ts';
import type { BudgetActor } from './machine-budgets.ts';

const HEAD = ['at', 'by', 'act', 'budget', 'amount', 'id', 'reason'];

/**
 * Prints the history, and resolves to the exit code. The table sums each incident, and the JSON has every record.
 *
 * @throws Problem on failure. The message includes the fix.
 */
export async function listHistory(actor: BudgetActor, json: boolean): Promise<number> {
  const { admin, terminal, toCommand } = actor;
  const records = await admin.budgetHistory();
  const rules = records.some(isWriteOff) ? (await admin.findBudgets({ limit: '', key: {} })).rules : [];
  const open = toRefundable(records, Date.now(), rules);
  const toJson = (record: HistoryRecord): string => {
    const words = isWriteOff(record) && open.has(record) ? toGiveBackWords(record) : undefined;
    return JSON.stringify({ ...record, giveBack: words && toCommand(toPrintable(words, MAX_LINE)) });
  };
  const lines = json
    ? records.map(toJson)
    : [
        ...tableLines(
          { head: HEAD, words: HEAD.length },
          toEntries(records).flatMap(toRows),
          outStyle(terminal),
        ),
        // Print the commands below the table, so that they are not wrapped.
        ...toRefundLines(open, actor),
      ];
  if (records.length === 0) terminal.err('no budget changes found\n');
  else terminal.out(`${lines.join('\n')}\n`);
  return EXIT.ok;
}

/** Returns the write-offs that still count against one of the active `rules`, and have not been refunded. */
export function toRefundable(
  records: readonly HistoryRecord[],
  wallMs: number,
  rules: readonly string[],
): Set<WriteOff<string>> {
  const [ids, active] = [new Set(records.map(({ act: action }) => action.id)), new Set(rules)];
  const isOpen = (writeOff: WriteOff<string>): boolean =>
    whyNotCounted(writeOff, wallMs, active) === undefined && !ids.has(giveBackId(writeOff));
  return new Set(records.filter(isWriteOff).filter(isOpen));
}

/** Converts an entry to one row for each budget. Only the first row has the cells that they share. */
function toRows(entry: readonly HistoryRecord[]): string[][] {
  return toTotals(entry).map(({ first, keys, units }, at) => {
    const { atMs, by, bucket, id } = first.act;
    const budget =
      keys > 1 ? `${partsOfRule(bucket.ruleId).label} (${describeKeys(keys)})` : describeBucket(bucket);
    const total = [budget, describeUnits(bucket.ruleId, units)];
    if (at > 0) return ['', '', '', ...total, '', ''];
    const time = toLocalTime(atMs);
    return [time, by, describeKind(first), ...total, first.incident ?? id, describeReason(entry)];
  });
}

function describeKind({ act: action, incident }: HistoryRecord): string {
  if (action.kind === 'undo') return `undo ${action.of}`;
  return action.kind === 'add' && incident !== undefined ? 'refund' : action.kind;
}

/** Returns one line for each incident. */
function toRefundLines(open: Iterable<WriteOff<string>>, { namespace, toCommand }: BudgetActor): string[] {
  const commands = new Map<string, string>();
  for (const { incident, act: action } of open) {
    if (incident === undefined) continue;
    if (namespace === undefined) commands.set(incident, `refund ${incident}`);
    else if (namespace === namespaceOfBucket(action.bucket))
      commands.set(incident, `refund ${incident} -n ${quoted(namespace)}`);
  }
  return Array.from(
    commands,
    ([id, words]) => `To refund ${id}, if no call actually spent it: ${toCommand(words)}`,
  );
}
