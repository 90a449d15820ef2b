// Reads what the budgets in a state folder have spent, for a gateway that has moved to a control plane.

import { largestExtras, sumUsed } from '../../../core/bucket/skipped-usage.ts';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import type { KeyPart } from '../../../core/call/call.ts';
import type { KeySpending } from '../../../core/gateway/moved-usage.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { mayBeClientSupplied } from '../../../core/key/key.ts';
import { digestOf } from '../../../lib/wire/digest.ts';
import type { SqliteFile } from '../sqlite-file.ts';
import { listPast } from './budget-starts.ts';
import { isRunning, listUsage, withUsageFile } from './usage-list.ts';

/** `source` is the same for all copies of the folder. */
export type FolderSpending = { readonly source: string; readonly keys: readonly KeySpending[] };

/**
 * Returns the spending of the current periods, less what top-ups and resets have covered. If the file has no id yet, this
 * writes one.
 * @throws Problem if the file cannot be used.
 */
export function readFolderSpending(folder: string, wallMs: number): FolderSpending {
  const records = listUsage(folder);
  if (records.length === 0 && !withUsageFile(folder, 'read', (file) => hasTable(file, 'past_use')))
    return { source: '', keys: [] };
  const source = readSource(folder, () => digestOf(records.map((each) => JSON.stringify(each))));
  const own = records
    .filter((each) => each.kind === 'key' && isRunning(each, wallMs))
    .map((each) => withSkipped(each, wallMs));
  const toppedUp = new Map(own.map((each) => [nameOf(each), each.extras?.units ?? 0]));
  const past = withUsageFile(folder, 'read', listPast).filter(({ periodEndMs }) => periodEndMs > wallMs);
  const keys = [...own, ...past.flatMap(withTrust)].map(({ ruleId, kind, key, payer, used, periodEndMs }) => {
    const spending = { ruleId, kind, key, payer, used, periodEndMs };
    return { ...spending, used: used - (toppedUp.get(nameOf(spending)) ?? 0) };
  });
  return { source, keys };
}

/** A record that was saved while the clock was ahead also has the usage of the periods that have not really ended. */
function withSkipped(record: UsageRecord, wallMs: number): UsageRecord {
  const returning = record.skipped?.filter(({ endMs }) => endMs > wallMs && endMs < record.periodEndMs) ?? [];
  return {
    ...record,
    used: record.used + sumUsed(returning),
    extras: largestExtras(record.extras, returning),
    periodEndMs: Math.min(record.periodEndMs, ...returning.map(({ endMs }) => endMs)),
  };
}

/** Version 0.7 gave the file no id. It gets one from its content, so that its copies still agree. */
function readSource(folder: string, digestContent: () => string): string {
  const [known] = withUsageFile(folder, 'read', (file) =>
    ['content_id', 'state_file']
      .filter((table) => hasTable(file, table))
      .flatMap((table) => file.run(`SELECT id FROM ${table}`)),
  );
  if (known !== undefined) return String(known.id);
  const id = digestContent();
  withUsageFile(folder, 'write', (file) =>
    file.inTransaction(() => file.run('INSERT INTO content_id VALUES (?)', id)),
  );
  return id;
}

function hasTable(file: SqliteFile, name: string): boolean {
  return file.run('SELECT 1 FROM sqlite_schema WHERE name = ?', name).length > 0;
}

/** Past usage is saved both for a verified and an unverified user, but a gateway verifies all of its users. */
function withTrust(past: KeySpending): KeySpending[] {
  const [, verifiedUser = '', ...values] = past.key;
  const per = partsOfRule(past.ruleId).per as readonly KeyPart[]; // The id was built from valid parts.
  if (verifiedUser === '' && (per.includes('user') || per.includes('session'))) return [];
  const trust = verifiedUser === '' && per.some(mayBeClientSupplied) ? 'claimed' : 'trusted';
  return [{ ...past, key: [trust, verifiedUser, ...values] }];
}

function nameOf({ ruleId, key, periodEndMs }: KeySpending): string {
  return JSON.stringify([ruleId, key.slice(1), periodEndMs]);
}
