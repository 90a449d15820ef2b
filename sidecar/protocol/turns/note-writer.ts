// Inserts notes for the model into a request's history. The agent never sees a note, so the note is missing from its
// next request.

import { applySplices, type Splice } from '../json/body-splice.ts';
import { type JsonObject, mapOf, parseJson } from '../json/json.ts';
import { toHistoryItem } from './history.ts';
import type { ConversationPiece, TurnDialect } from './turn-dialect.ts';

/** A note that follows the history item at this position. */
export type PlacedNote = { readonly at: number; readonly text: string };

/**
 * The notes of one request. The notes in `kept` are repeated in later requests. The `transient` note is added at the
 * end of this request only.
 */
export type Notes = { readonly kept: readonly PlacedNote[]; readonly transient: string | undefined };

export const NO_NOTES: Notes = { kept: [], transient: undefined };

/** The prefix of every note. It tells the model that the user did not write the text. */
const PREFIX = '[Flyball] ';

/** Writes notes into one request's history. It parses items on demand, and retains none. */
export class NoteWriter {
  readonly #body: Buffer;
  readonly #dialect: TurnDialect;
  readonly #bounds: readonly number[];

  /** `body` was parsed by its endpoint, and `bounds` is its `itemBounds`. */
  constructor(body: Buffer, dialect: TurnDialect, bounds: readonly number[]) {
    this.#body = body;
    this.#dialect = dialect;
    this.#bounds = bounds;
  }

  /** The number of items. */
  get length(): number {
    return this.#bounds.length / 2;
  }

  /** Whether the provider accepts a note after this item, and whether it signs reasoning together with the history. */
  inspect(at: number): { readonly isAccepted: boolean; readonly isSigned: boolean } {
    const request = mapOf(parseJson(this.#body));
    return {
      isAccepted: this.#toSplice(at, '') !== undefined && this.#dialect.rejectsNote?.(request) !== true,
      isSigned: this.#dialect.signsHistory?.(request) === true,
    };
  }

  /**
   * Returns the body with the notes added. A transient note is omitted if it could make this or a later request
   * invalid.
   */
  write({ kept, transient }: Notes): Buffer {
    const texts = new Map(kept.map(({ at, text }) => [at, PREFIX + text]));
    if (transient !== undefined) {
      const at = this.lastAt();
      const { isAccepted, isSigned } = this.inspect(at);
      if (isAccepted && !isSigned)
        texts.set(at, [texts.get(at) ?? [], PREFIX + transient].flat().join('\n\n'));
    }
    const isKept = (at: number): boolean => kept.some((note) => note.at === at);
    const splices = [...texts].flatMap(([at, text]) => this.#toSplice(at, text, isKept(at)) ?? []);
    return applySplices(this.#body, splices);
  }

  /**
   * Returns the position of the last item, ignoring trailing system messages. Anthropic rejects a user message that
   * follows a system message.
   */
  lastAt(): number {
    let at = this.length - 1;
    while (at > 0 && this.roleAt(at) === 'system') at -= 1;
    return at;
  }

  #toSplice(at: number, text: string, isKept = false): Splice | undefined {
    const { note } = this.#dialect;
    const [start = 0, end = 0] = this.#bounds.slice(2 * at);
    if (note.kind === 'added')
      return { at: end, removedBytes: 0, inserted: `,${JSON.stringify(note.toItem(text))}` };
    const item = note.toItem(text, this.#itemAt(at), isKept);
    return item && { at: start, removedBytes: end - start, inserted: JSON.stringify(item) };
  }

  /** The author of the item at this position; undefined past the end of the history. */
  roleAt(at: number): ReturnType<typeof roleOf> | undefined {
    return at < this.length ? roleOf(this.piecesAt(at)) : undefined;
  }

  piecesAt(at: number): ConversationPiece[] {
    return this.#dialect.piecesOf(this.#itemAt(at));
  }

  #itemAt(at: number): JsonObject {
    return toHistoryItem(parseJson(this.bytesAt(at)));
  }

  bytesAt(at: number): Buffer {
    return this.#body.subarray(this.#bounds[2 * at], this.#bounds[2 * at + 1]);
  }
}

/** Who wrote an item with these pieces. */
export function roleOf(pieces: readonly ConversationPiece[]): 'model' | 'caller' | 'system' {
  if (pieces.some(({ kind }) => kind === 'call' || kind === 'answer')) return 'model';
  return pieces.every((piece) => piece.kind === 'message' && !piece.isOfUser) ? 'system' : 'caller';
}
