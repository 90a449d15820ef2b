// Splits the budget history into pages that fit into an AdminRequest, whose reply is limited to 1 MiB.

import type { HistoryRecord } from './write-off.ts';

/** Selects the records that follow the one with this cursor. Starts at the beginning if no record has it. */
export type HistoryPage = { readonly after: string };

/** A page ends once it has this size, and at least MIN_RECORDS. So a page with fewer records is the last. */
const PAGE_BYTES = 600_000;
const MIN_RECORDS = 32;

/** An upper estimate of the compressed size of a record's id, times and amounts. */
const RECORD_BYTES = 60;

/** Returns one page, or all records if `page` is undefined. */
export function toPage(
  records: readonly HistoryRecord[],
  page: HistoryPage | undefined,
): readonly HistoryRecord[] {
  if (page === undefined) return records;
  const rest = records.slice(records.findIndex((record) => cursorOf(record) === page.after) + 1);
  let previous: readonly string[] = [];
  let bytes = 0;
  for (const [at, { act: action }] of rest.entries()) {
    if (bytes >= PAGE_BYTES && at >= MIN_RECORDS) return rest.slice(0, at);
    const { ruleId, key, payer } = action.bucket;
    const texts = [ruleId, action.by, action.reason, payer, ...key];
    // A text that the previous record has too is compressed to almost nothing. UTF-8 has up to 3 bytes per code unit.
    const fresh = texts.filter((text) => !previous.includes(text)).join('');
    bytes += RECORD_BYTES + fresh.length * (/[^ -~]/.test(fresh) ? 3 : 1);
    previous = texts;
  }
  return rest;
}

/** Reads all pages. A page that makes no progress ends the loop, whatever the server does. */
export async function readPages(
  read: (page: HistoryPage) => Promise<readonly HistoryRecord[]>,
): Promise<HistoryRecord[]> {
  const records = new Map<string, HistoryRecord>();
  for (let after = ''; ;) {
    const page = await read({ after });
    for (const record of page) records.set(cursorOf(record), record);
    const last = page.length < MIN_RECORDS ? undefined : page.at(-1);
    if (last === undefined || cursorOf(last) === after) return [...records.values()];
    after = cursorOf(last);
  }
}

/** A user may give a change the id of a write-off, so the id alone is not unique. */
function cursorOf({ act: action }: HistoryRecord): string {
  return `${action.kind}:${action.id}`;
}
