// Indexes a document's items while its outline is built. It also selects which runs (sequences of adjacent items) to
// cache, so that they can be recognized in later documents.

import type { Steps } from '../../../lib/runtime/slices.ts';
import type { Item } from './json-scan.ts';
import { MAX_RUN_BYTES, type Run, type RunFinder, type RunStart } from './known-runs.ts';

/**
 * A run and its offset. It must not reference the document, or the outline's WeakMap would keep every body alive until
 * a full GC.
 */
export type RunAt = { readonly start: number; readonly run: Run };
type PlacedRun = RunStart & RunAt;

/**
 * Maximum number of indexed items. This keeps the index roughly no larger than the document. Further items are always
 * rescanned.
 */
const MAX_ITEMS = 10_000;
const DOCUMENT_BYTES_PER_ITEM = 128;
/** Maximum whitespace between two items of one run. */
const MAX_GAP_BYTES = 256;

export class ItemList {
  /** Items by start offset, filled in by the outliner. */
  readonly items = new Map<number, Item>();
  /** The runs that were recognized, in order. */
  readonly runs: RunAt[] = [];
  readonly #finder: RunFinder;
  /**
   * Groups of adjacent items in one array. A group contains either known runs or new items. Each new item is stored as
   * a single-item run.
   */
  readonly #rows: { readonly runs: PlacedRun[]; readonly isKnown: boolean; readonly startsList: boolean }[] =
    [];
  #maxItems: number;
  #end = 0;

  constructor(finder: RunFinder, documentBytes: number) {
    this.#maxItems = Math.min(MAX_ITEMS, documentBytes / DOCUMENT_BYTES_PER_ITEM);
    this.#finder = finder;
  }

  get isFull(): boolean {
    return this.items.size >= this.#maxItems;
  }

  /** Adds the known run that starts here, if there is one. */
  recognize(place: RunStart): Run | undefined {
    const run = this.#finder.find(place);
    if (run === undefined) return undefined;
    if (this.items.size + run.items.length > this.#maxItems + 1) {
      // Stop indexing here. Otherwise, in a list of many identical items, the same run would be verified again at every
      // item.
      this.#maxItems = 0;
      return undefined;
    }
    this.runs.push({ start: place.start, run });
    this.#addToRow({ ...place, run }, true);
    return run;
  }

  add(place: RunStart, item: Item): void {
    this.items.set(place.start, item);
    this.#addToRow({ ...place, run: { bytes: item.bytes, items: [item] } }, false);
  }

  /**
   * Caches runs for the new items, and merges known runs. Only content seen twice unchanged is merged into a long run.
   */
  *cacheRuns(): Steps {
    for (const [at, { runs, isKnown, startsList }] of this.#rows.entries()) {
      const isWholeList = startsList && this.#rows[at + 1]?.startsList !== false;
      const groups = isKnown ? toJoin(runs, isWholeList) : toSplit(runs, this.#finder.minBytes, startsList);
      for (const group of groups) {
        const items = group.flatMap(({ run }) => run.items);
        if (group[0]) this.#finder.store(group[0], { bytes: spanOf(group[0], group.at(-1)), items });
        yield;
      }
    }
  }

  #addToRow(placed: PlacedRun, isKnown: boolean): void {
    const { bytes, start, run } = placed;
    const startsList =
      start - this.#end > MAX_GAP_BYTES || bytes.toString('latin1', this.#end, start).trim() !== ',';
    if (startsList || this.#rows.at(-1)?.isKnown !== isKnown)
      this.#rows.push({ runs: [], isKnown, startsList });
    this.#rows.at(-1)?.runs.push(placed);
    this.#end = start + run.bytes;
  }
}

/**
 * Merges a run with all following runs once their combined size crosses a power of two, so n bytes need about log n
 * runs. The shorter runs stay cached under their own keys, in case the history is edited later. An array with no new
 * items becomes one run.
 */
function toJoin(runs: readonly PlacedRun[], isWholeList: boolean): PlacedRun[][] {
  const from = runs.findIndex((first) => {
    const bytes = spanOf(first, runs.at(-1));
    const grows = isWholeList ? bytes > first.run.bytes : Math.clz32(bytes) < Math.clz32(first.run.bytes);
    return grows && bytes <= MAX_RUN_BYTES;
  });
  return from < 0 ? [] : [runs.slice(from)];
}

/**
 * Splits new items into runs that double in length, starting from the end of the list. The runs are shortest there
 * because agents move their cache markers near the end. A short remainder at the start of a list is skipped, because
 * agents put per-call content there.
 */
function toSplit(items: readonly PlacedRun[], minBytes: number, startsList: boolean): PlacedRun[][] {
  const groups: PlacedRun[][] = [];
  let wanted = minBytes;
  let to = items.length;
  for (let from = to - 1; from >= 0; from -= 1) {
    if (spanOf(items[from], items[to - 1]) < (from === 0 ? minBytes : wanted)) continue;
    groups.push(items.slice(from, to));
    wanted = Math.min(2 * wanted, MAX_RUN_BYTES / 2);
    to = from;
  }
  if (!startsList) groups.push([...items.slice(0, to), ...(groups.pop() ?? [])]);
  return groups;
}

function spanOf(first: PlacedRun | undefined, last: PlacedRun | undefined): number {
  return first && last ? last.start + last.run.bytes - first.start : 0;
}
