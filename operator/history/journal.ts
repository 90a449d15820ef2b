// The journal: usage reports that are stored but not yet compacted into pieces. Any replica appends to it; duplicates
// are dropped on reading.

import type { HourSum } from '../../core/history/hour-sum.ts';
import { isAsRead, type Reading, type Store, type StoreEntry } from '../store/store.ts';
import { entryOf, JOURNAL_PREFIX, journalKey, MARKS_KEY, readHead, TAIL_KEY } from './history-layout.ts';
import { pack, unpack } from './packed.ts';
import { type Marks, mark } from './report-marks.ts';
import { type SumTable, toSums, toTable } from './sum-table.ts';

/** A usage report received from a sidecar. `sender` is the id from `senderOf`. */
export type ReceivedReport = {
  readonly sender: string;
  readonly seq: number;
  readonly sums: readonly HourSum[];
};

type StoredEntry = {
  readonly atMs: number;
  /** The reports in this entry. Their rows are stored consecutively in the table. */
  readonly reports: readonly (readonly [sender: string, seq: number, rows: number])[];
  readonly table: SumTable;
};

/** The maximum number of append attempts. Writes can conflict with those of other replicas. */
const TRIES = 3;

/**
 * Appends reports to the journal. Resolves to the bytes written, or to 0 if the journal is full.
 *
 * @throws If the store operation fails.
 */
export async function addToJournal(
  store: Store,
  reports: readonly ReceivedReport[],
  atMs: number,
): Promise<number> {
  const value = await pack({
    atMs,
    reports: reports.map(({ sender, seq, sums }) => [sender, seq, sums.length]),
    table: toTable(reports.flatMap(({ sums }) => sums)),
  } satisfies StoredEntry);
  for (let tries = 0; tries < TRIES; tries++) {
    const tail = entryOf(await store.read(TAIL_KEY), TAIL_KEY);
    const count = Number(tail?.value) || 0;
    const key = journalKey(count);
    const { kind } = await store.write(
      [isAsRead(TAIL_KEY, tail), { kind: 'absent', key }],
      [
        { kind: 'put', key: TAIL_KEY, value: String(count + 1) },
        { kind: 'put', key, value },
      ],
    );
    if (kind === 'written') return value.length;
  }
  return 0;
}

/** A journal entry, without the sums that are duplicates. */
export type OpenEntry = {
  readonly key: string;
  readonly revision: number;
  /** When the entry was appended. */
  readonly atMs: number;
  readonly allSums: readonly HourSum[];
  /** The sums that are not compacted into a piece yet. */
  readonly sums: readonly HourSum[];
};

/** The journal entries and the deduplication marks. The marks already cover the reports in these entries. */
export type Journal = { readonly entries: readonly OpenEntry[]; readonly marks: Marks };

type Unpacked = Omit<StoredEntry, 'table'> & { readonly sums: readonly HourSum[] };

/**
 * Parses the journal from successive reads of OPEN_PREFIX, unpacking only the entries that are new since the previous
 * read.
 */
export class JournalReader {
  /** Unpacked entries by their stored text. */
  #entries = new Map<string, Unpacked>();
  #marks: { readonly text: string | undefined; readonly marks: Marks } = {
    text: undefined,
    marks: new Map(),
  };

  /** The entries up to this revision, the oldest first. */
  async read(open: Reading, upTo = Number.POSITIVE_INFINITY): Promise<Journal> {
    const { folding } = readHead(open);
    const marks = new Map(await this.#readMarks(entryOf(open, MARKS_KEY)));
    const stored = open.entries.filter(
      ({ key, modRevision }) => key.startsWith(JOURNAL_PREFIX) && modRevision <= upTo,
    );
    const known = new Map<string, Unpacked>();
    const entries: OpenEntry[] = [];
    for (const { key, value, modRevision: revision } of stored.sort(
      (a, b) => a.modRevision - b.modRevision,
    )) {
      const entry = this.#entries.get(value) ?? (await unpackEntry(value));
      known.set(value, entry);
      const folded = new Set(folding !== undefined && revision <= folding.revision ? folding.hoursMs : []);
      const allSums = countedOf(entry, marks);
      entries.push({
        key,
        revision,
        atMs: entry.atMs,
        allSums,
        sums: allSums.filter(({ hourMs }) => !folded.has(hourMs)),
      });
    }
    this.#entries = known;
    return { entries, marks };
  }

  async #readMarks(entry: StoreEntry | undefined): Promise<Marks> {
    const text = entry?.value;
    if (text === this.#marks.text) return this.#marks.marks;
    const marks: Marks = new Map(await unpack<Marks>(text));
    this.#marks = { text, marks };
    return marks;
  }
}

async function unpackEntry(text: string): Promise<Unpacked> {
  const entry = await unpack<StoredEntry>(text);
  return { atMs: entry?.atMs ?? 0, reports: entry?.reports ?? [], sums: entry ? toSums(entry.table) : [] };
}

function countedOf({ atMs, reports, sums }: Unpacked, marks: Marks): HourSum[] {
  let end = 0;
  return reports.flatMap(([sender, seq, rows]) => {
    end += rows;
    return mark(marks, sender, seq, atMs) ? sums.slice(end - rows, end) : [];
  });
}
