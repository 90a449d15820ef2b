// Lists the items of one document while it is outlined, and chooses the runs by which later documents recognize them.

import type { Steps } from '../../../runtime/slices.ts';
import type { Item } from './json-scan.ts';
import { MAX_RUN_BYTES, type Run, type RunFinder, type RunStart } from './known-runs.ts';

export type PlacedRun = { readonly start: number; readonly run: Run };

/** `valuesBefore` counts the values of the document before it. */
export type ItemStart = RunStart & { readonly valuesBefore: number };

/** A run that was recognized, or one new item. */
type Piece = PlacedRun & { readonly isKnown: boolean };

/** Later items are read again each time. So the list takes about as much memory as its document, at most. */
const MAX_ITEMS = 10_000;
const DOCUMENT_BYTES_PER_ITEM = 128;
/** More white space between two items ends a run. */
const MAX_GAP_BYTES = 256;

export class ItemList {
  /** By start offset. */
  readonly items = new Map<number, Item>();
  /** The runs that were recognized, in order. */
  readonly runs: PlacedRun[] = [];
  readonly #finder: RunFinder;
  /** Pieces with nothing but commas between them. */
  readonly #rows: { readonly place: RunStart; readonly pieces: Piece[] }[] = [];
  #maxItems: number;
  #valuesAfter = -1;
  #end = 0;

  constructor(finder: RunFinder, documentBytes: number) {
    this.#maxItems = Math.min(MAX_ITEMS, documentBytes / DOCUMENT_BYTES_PER_ITEM);
    this.#finder = finder;
  }

  get isFull(): boolean {
    return this.items.size >= this.#maxItems;
  }

  /** Adds the known run that starts here, if there is one. */
  recognize(place: ItemStart): Run | undefined {
    const run = this.#finder.find(place);
    if (run === undefined) return undefined;
    if (this.items.size + run.items.length > this.#maxItems + 1) {
      // The list ends here. Among equal items, the same run would be proved again at each one.
      this.#maxItems = 0;
      return undefined;
    }
    this.runs.push({ start: place.start, run });
    this.#addPiece(place, run, true);
    return run;
  }

  add(place: ItemStart, item: Item): void {
    this.#addPiece(place, { bytes: item.bytes, items: [item], offsets: [0] }, false);
  }

  /** Keeps runs for the new items, and joins known runs. Only what has come twice unchanged joins a long run. */
  *keep(): Steps {
    for (const { place, pieces } of this.#rows) {
      for (const group of toKeep(pieces, this.#finder.minBytes)) {
        this.#finder.keep({ ...place, start: group[0]?.start ?? 0 }, joined(group));
        yield;
      }
    }
  }

  #addPiece(place: ItemStart, run: Run, isKnown: boolean): void {
    const { start, depth, valuesBefore } = place;
    // Any other value between two items, also the start of another list, is counted.
    const follows = valuesBefore === this.#valuesAfter && start - this.#end <= MAX_GAP_BYTES;
    if (!follows || depth === 1 || this.#rows.at(-1)?.place.depth === 1)
      this.#rows.push({ place, pieces: [] });
    this.#rows.at(-1)?.pieces.push({ start, run, isKnown });
    this.#end = start + run.bytes;
    this.#valuesAfter = valuesBefore;
    run.items.forEach((item, at) => {
      this.items.set(start + (run.offsets[at] ?? 0), item);
      this.#valuesAfter += item.values;
    });
  }
}

/** The groups of a row that become runs. Known and new pieces are never in one group. */
function toKeep(row: readonly Piece[], minBytes: number): Piece[][] {
  const groups: Piece[][] = [];
  for (let from = 0, to = 1; from < row.length; to += 1) {
    const isKnown = row[from]?.isKnown;
    if (row[to]?.isKnown === isKnown) continue;
    const alike = row.slice(from, to);
    groups.push(
      ...(isKnown ? toJoin(alike, alike.length === row.length) : toSplit(alike, minBytes, from === 0)),
    );
    from = to;
  }
  return groups;
}

/**
 * Joins a run with all that follow once they take it past a power of two. So n bytes have about log n runs, and the
 * shorter runs stay known under their own keys, for a history that is edited later. A list without news becomes one run.
 */
function toJoin(pieces: readonly Piece[], isWholeList: boolean): Piece[][] {
  const from = pieces.findIndex(({ run }, at) => {
    const bytes = spanOf(pieces[at], pieces.at(-1));
    const grows = isWholeList ? bytes > run.bytes : Math.clz32(bytes) < Math.clz32(run.bytes);
    return grows && bytes <= MAX_RUN_BYTES;
  });
  return from < 0 ? [] : [pieces.slice(from)];
}

/**
 * Splits new items into runs that double in length from the end, where agents move their cache marks. A short rest at
 * the start of a list is left out, because agents put there what changes with each call.
 */
function toSplit(pieces: readonly Piece[], minBytes: number, startsList: boolean): Piece[][] {
  const groups: Piece[][] = [];
  let wanted = minBytes;
  let to = pieces.length;
  for (let from = to - 1; from >= 0; from -= 1) {
    const bytes = spanOf(pieces[from], pieces[to - 1]);
    if (bytes < wanted && (from > 0 || bytes < minBytes)) continue;
    groups.push(pieces.slice(from, to));
    wanted = Math.min(2 * wanted, MAX_RUN_BYTES / 2);
    to = from;
  }
  if (!startsList) groups.push([...pieces.slice(0, to), ...(groups.pop() ?? [])]);
  return groups;
}

function spanOf(first: Piece | undefined, last: Piece | undefined): number {
  return first && last ? last.start + last.run.bytes - first.start : 0;
}

function joined(pieces: readonly Piece[]): Run {
  const first = pieces[0]?.start ?? 0;
  return {
    bytes: spanOf(pieces[0], pieces.at(-1)),
    items: pieces.flatMap(({ run }) => run.items),
    offsets: pieces.flatMap(({ start, run }) => run.offsets.map((offset) => start - first + offset)),
  };
}
