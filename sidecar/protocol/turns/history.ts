// The items in a request's history, each parsed on demand.

import type { Steps } from '../../../lib/runtime/slices.ts';
import { type JsonObject, mapOf } from '../json/json.ts';
import { STEP_BYTES } from '../json/json-outline.ts';
import type { Item, JsonScan } from '../json/json-scan.ts';
import { parseValue } from '../json/json-value.ts';
import type { ConversationPiece, TurnDialect } from './turn-dialect.ts';

/**
 * The number of leading items that are searched for the first user message. These items are cached, because they may
 * also belong to the last turn.
 */
export const MAX_FIRST_ITEMS = 8;

/** The items that the model did not write, such as tool results. */
const inputs = new WeakSet<Item>();

export class History {
  /** Whether the body is too long to process in one step. */
  readonly needsPauses: boolean;
  readonly #dialect: TurnDialect;
  readonly #scan: JsonScan;
  readonly #bounds: readonly number[];
  readonly #firstPieces: ConversationPiece[][] = [];

  /** `scan` scans a body that its endpoint has already parsed. `bounds` is its `itemBounds`. */
  constructor(scan: JsonScan, dialect: TurnDialect, bounds: readonly number[]) {
    this.#bounds = bounds;
    this.needsPauses = scan.bytes.length > STEP_BYTES;
    this.#scan = scan;
    this.#dialect = dialect;
  }

  /** The number of items. */
  get length(): number {
    return this.#bounds.length / 2;
  }

  /**
   * The item's identity, which is stable across requests; undefined if this body is not checked for repeated content.
   */
  itemAt(at: number): Item | undefined {
    return this.#scan.outline?.items?.get(this.#startAt(at));
  }

  /**
   * Parses an item. With `skipsInput`, returns no pieces for an item that is known from an earlier request not to be
   * model output.
   */
  *piecesAt(at: number, { skipsInput = false } = {}): Steps<ConversationPiece[]> {
    const item = this.itemAt(at);
    const known = skipsInput && item !== undefined && inputs.has(item) ? [] : this.#firstPieces[at];
    if (known !== undefined) return known;
    const pieces = this.#dialect.piecesOf(yield* parseItem(this.#scan, this.#startAt(at), this.#endAt(at)));
    if (item !== undefined && !isOfModel(pieces)) inputs.add(item);
    if (at < MAX_FIRST_ITEMS) this.#firstPieces[at] = pieces;
    if (this.needsPauses) yield;
    return pieces;
  }

  #startAt(at: number): number {
    return this.#bounds[2 * at] ?? 0;
  }

  #endAt(at: number): number {
    return this.#bounds[2 * at + 1] ?? 0;
  }
}

/** Whether these pieces come from an item that the model wrote. */
export function isOfModel(pieces: readonly ConversationPiece[]): boolean {
  return pieces.some(({ kind }) => kind === 'call' || kind === 'answer');
}

/** Returns an empty item if it contains an invalid string. */
function* parseItem(scan: JsonScan, start: number, end: number): Steps<JsonObject> {
  try {
    const isLong = scan.outline?.parts.has(start);
    return toHistoryItem(
      isLong
        ? yield* parseValue(scan.again(start, end))
        : JSON.parse(scan.bytes.toString('utf8', start, end)),
    );
  } catch {
    return {};
  }
}

/** A plain string input is a single user message. */
export function toHistoryItem(value: unknown): JsonObject {
  return typeof value === 'string' ? { role: 'user', content: value } : mapOf(value);
}
