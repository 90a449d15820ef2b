// What a model request adds to its conversation. Of the history only the first message and the last turn are parsed.

import { saysItWaits } from '../../../core/approval/approval-words.ts';
import { hashString, mix, SEED } from '../../../core/hash-string.ts';
import type { News, Turn } from '../../../core/runaway/conversation.ts';
import { fingerprintOf } from '../../../core/runaway/fingerprint.ts';
import { applySplices, type Splice } from '../body-splice.ts';
import { parseJson } from '../http/json-body.ts';
import { readFields } from '../json-fields.ts';
import { JsonScan } from '../json-scan.ts';
import { type Json, mapOf } from '../tool-calls/json.ts';
import { type Piece, type TurnDialect, textsOf } from './turn-dialect.ts';

const OPEN_ARRAY = 0x5b;

/** Items that are looked at for the first message, and pieces for the last turn: no request keeps the process for long. */
const MAX_FIRST_ITEMS = 8;
const MAX_PIECES = 1_024;

export type ReadTurn = Turn & {
  /** A hash of the first message of the user. */
  readonly opening: number;
  /** The one tool that all results are of. */
  readonly tool: string | undefined;
  /** The body with this text at the end of its history; the same body where its provider could refuse this or later calls for that. */
  withNote(text: string): Buffer;
};

type ToolCall = Extract<Piece, { kind: 'call' }>;

/** Of a body that its endpoint has parsed. Undefined where it has no history. Never throws. */
export function readTurn(body: Buffer, dialect: TurnDialect): ReadTurn | undefined {
  const bounds = findItems(body, dialect);
  const length = bounds.length / 2;
  if (length === 0) return undefined;
  const itemAt = (at: number): Json => toItem(parseJson(body.subarray(bounds[2 * at], bounds[2 * at + 1])));
  const piecesAt = (at: number): Piece[] => dialect.piecesOf(itemAt(at));
  const { answer, added } = lastTurn(piecesAt, length);
  const calls = answer.filter((piece) => piece.kind === 'call');
  const [first] = calls;
  const withNote = (text: string): Buffer => {
    const [start = 0, end = 0] = bounds.slice(-2);
    const item = dialect.note.toItem(text, itemAt(length - 1));
    if (item === undefined || dialect.barsNote?.(mapOf(parseJson(body)))) return body;
    const splice: Splice =
      dialect.note.kind === 'added'
        ? { at: end, removedBytes: 0, inserted: `,${JSON.stringify(item)}` }
        : { at: start, removedBytes: end - start, inserted: JSON.stringify(item) };
    return applySplices(body, [splice]);
  };
  return {
    length,
    news: answer.length === 0 ? [] : toNews(added, calls),
    opening: openingOf(piecesAt, length),
    tool: calls.every(({ tool }) => tool === first?.tool) ? first?.tool : undefined,
    withNote,
  };
}

function toItem(value: unknown): Json {
  return typeof value === 'string' ? { role: 'user', content: value } : mapOf(value);
}

/** Start and end of each item, or of the one text that stands for them. */
function findItems(body: Buffer, { history }: TurnDialect): number[] {
  const scan = new JsonScan(body);
  const bounds: number[] = [];
  const takeItem = (): void => {
    const start = scan.pos;
    if (scan.skip()) bounds.push(start, scan.pos);
  };
  readFields(scan, history, () => {
    if (scan.peek() !== OPEN_ARRAY) takeItem();
    else for (scan.enterArray(); scan.nextItem(); ) takeItem();
  });
  return bounds;
}

/** The last answer of the model, and what follows it. Neither where they are too long. */
function lastTurn(piecesAt: (at: number) => Piece[], length: number): { answer: Piece[]; added: Piece[] } {
  const answer: Piece[] = [];
  const added: Piece[] = [];
  for (let at = length - 1; at >= 0; at -= 1) {
    const pieces = piecesAt(at);
    const isAnswer = pieces.some(({ kind }) => kind === 'call' || kind === 'answer');
    if (!isAnswer && answer.length > 0) break;
    if (Math.max(length - at, answer.length + added.length + pieces.length) > MAX_PIECES)
      return { answer: [], added: [] };
    (isAnswer ? answer : added).unshift(...pieces);
  }
  return { answer, added };
}

function toNews(added: readonly Piece[], calls: readonly ToolCall[]): News[] {
  const hashes = calls.map(({ tool, args }) => hashString(`${tool}\n${JSON.stringify(args)}`) | 0);
  const byId = new Map(calls.map(({ id }, at) => [id, hashes[at]]));
  let results = 0;
  return added.flatMap((piece) => {
    if (piece.kind === 'message')
      return { ...fingerprintOf(textsOf(piece.content), 'message'), call: 0, isFailure: false };
    if (piece.kind !== 'result') return [];
    // Without its call a result such as "ok" says nothing: its id makes it new.
    const call = (piece.id === '' ? hashes[results] : byId.get(piece.id)) ?? hashString(piece.id) | 0;
    results += 1;
    const texts = textsOf(piece.content);
    return texts.some(saysItWaits) ? [] : { ...fingerprintOf(texts), call, isFailure: piece.isFailure };
  });
}

function openingOf(piecesAt: (at: number) => Piece[], length: number): number {
  for (let at = 0; at < Math.min(length, MAX_FIRST_ITEMS); at += 1) {
    const texts = piecesAt(at).flatMap((piece) =>
      piece.kind === 'message' && piece.isOfUser ? textsOf(piece.content) : [],
    );
    if (texts.length > 0) return texts.reduce((hash, text) => mix(hash, hashString(text)), SEED);
  }
  return SEED;
}
