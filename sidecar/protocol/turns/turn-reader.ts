// Reads what a model request adds to its conversation. It parses only the first message, the last turn, and the end of
// the preceding response.

import { crc32 } from 'node:zlib';
import { isApprovalWait } from '../../../core/approvals/approval-denials.ts';
import { hashString, mix, SEED } from '../../../core/common/hash-string.ts';
import type { TurnLink } from '../../../core/runaways/cache-misses.ts';
import type { ConversationTurn, NewItem } from '../../../core/runaways/conversation.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import type { Item, JsonScan } from '../json/json-scan.ts';
import { withoutNoticeIds } from '../tool-calls/notice.ts';
import { type CallResult, fingerprintOf } from './fingerprint.ts';
import { History, isOfModel, MAX_FIRST_ITEMS } from './history.ts';
import { MoveBuilder } from './move.ts';
import { NoteWriter } from './note-writer.ts';
import { type ConversationPiece, type TurnDialect, textsOf } from './turn-dialect.ts';

/** Maximum number of pieces read for the last turn. */
export const MAX_PIECES = 1_024;

export type ReadTurn = ConversationTurn & {
  /** A hash of the first user message. Stored quarantines refer to it, so the hash function must not change. */
  readonly opening: number;
  /** The link to the previous call of the conversation, or undefined if the last turn is too long to read. */
  readonly link?: TurnLink | undefined;
  /** The tool that the last response called. Undefined if the response called several different tools. */
  readonly tool: string | undefined;
  readonly notes: NoteWriter;
};

type ToolResult = Extract<ConversationPiece, { kind: 'result' }>;

/**
 * How many characters of a call or result are searched for timestamps and ids. Half are taken from each end. The middle
 * is compared exactly.
 */
const SEARCHED_LENGTH = { call: 2_048, result: 32_768 };

/** The start of an action in the model's text. */
const TEXT_ACTION = /^(?:```|Action:)/m;

/** The number of characters hashed per step, which takes at most about a tenth of a millisecond. */
const HASH_STEP_LENGTH = 64 * 1_024;

/** Caches `hashOfItem`, because every call in a conversation repeats its first messages. */
const hashes = new WeakMap<Item, number | undefined>();

/** Caches `hashOfResponse`, because the next call in a conversation needs the same hash. */
const responseHashes = new WeakMap<Item, number>();

/** Reads the turn from a parsed body and its `itemBounds`; undefined if it has no history. Never throws. */
export function* readTurnInSteps(
  scan: JsonScan,
  dialect: TurnDialect,
  bounds: readonly number[],
): Steps<ReadTurn | undefined> {
  const history = new History(scan, dialect, bounds);
  const { length } = history;
  if (length === 0) return undefined;
  const turn = yield* lastTurn(history);
  const { responsePieces = [], added = [] } = turn ?? {};
  const opening = yield* openingOf(history);
  const calls = responsePieces.filter((piece) => piece.kind === 'call');
  const first = calls[0];
  const { news, move } = yield* fingerprintTurn(
    responsePieces.length === 0 ? [] : added,
    responsePieces,
    history,
  );
  return {
    length,
    news,
    move,
    opening,
    link: turn && (yield* linkOf(history, turn, opening)),
    tool: calls.every(({ tool }) => tool === first?.tool) ? first?.tool : undefined,
    notes: new NoteWriter(scan.bytes, dialect, bounds),
  };
}

/** An item of the history that the model wrote. */
type ResponseItem = { readonly at: number; readonly pieces: readonly ConversationPiece[] };

type LastTurn = {
  readonly responsePieces: readonly ConversationPiece[];
  readonly added: readonly ConversationPiece[];
  /** The last item of the model's last response. Undefined for the first call of a conversation. */
  readonly response: ResponseItem | undefined;
  /** The number of items at the start of the history that were not read. */
  readonly unread: number;
};

/** The model's last response, and everything after it. Undefined if they are too long. */
function* lastTurn(history: History): Steps<LastTurn | undefined> {
  const { length } = history;
  const responsePieces: ConversationPiece[] = [];
  const added: ConversationPiece[] = [];
  let response: ResponseItem | undefined;
  for (let at = length - 1; at >= 0; at -= 1) {
    const pieces = yield* history.piecesAt(at, { skipsInput: responsePieces.length > 0 });
    const isResponse = isOfModel(pieces);
    if (!isResponse && responsePieces.length > 0) return { responsePieces, added, response, unread: at };
    if (Math.max(length - at, responsePieces.length + added.length + pieces.length) > MAX_PIECES)
      return undefined;
    if (isResponse) response ??= { at, pieces };
    (isResponse ? responsePieces : added).unshift(...pieces);
  }
  return { responsePieces, added, response, unread: 0 };
}

/**
 * Links a call to the previous call in its conversation. A call is identified by the last response in its history, and
 * a first call by its `opening`.
 */
function* linkOf(history: History, { response, unread }: LastTurn, opening: number): Steps<TurnLink> {
  if (response === undefined) return { own: opening, previous: undefined };
  // The position is part of the link, so a history that was trimmed or compacted is a new conversation.
  const own = mix((yield* responseHashAt(history, response.at, response.pieces)) ?? SEED, response.at);
  for (let at = unread - 1; at >= Math.max(0, unread - MAX_PIECES); at -= 1) {
    const previous = yield* responseHashAt(history, at);
    if (previous !== undefined) return { own, previous: mix(previous, at) };
  }
  // If there is no first message, the history is stored at the provider and the previous call is unknown.
  return { own, previous: opening === SEED || unread > MAX_PIECES ? undefined : opening };
}

/** The hash of an item, or undefined if the model did not write it. Pass its pieces if they are already `parsed`. */
function* responseHashAt(
  history: History,
  at: number,
  parsed?: readonly ConversationPiece[],
): Steps<number | undefined> {
  const item = history.itemAt(at);
  if (item !== undefined && responseHashes.has(item)) return responseHashes.get(item);
  const pieces = parsed ?? (yield* history.piecesAt(at, { skipsInput: true }));
  if (!isOfModel(pieces)) return undefined;
  const hash = yield* hashOfResponse(pieces);
  if (item !== undefined) responseHashes.set(item, hash);
  return hash;
}

function* hashOfResponse(pieces: readonly ConversationPiece[]): Steps<number> {
  const call = pieces.findLast((piece) => piece.kind === 'call');
  const texts =
    call === undefined
      ? pieces.flatMap((piece) => (piece.kind === 'answer' ? textsOf(piece.content) : []))
      : [call.tool, call.id || JSON.stringify(call.args ?? '')];
  return hashString(yield* shortened(texts, 'call'));
}

function* fingerprintTurn(
  added: readonly ConversationPiece[],
  responsePieces: readonly ConversationPiece[],
  { needsPauses }: History,
): Steps<Pick<ConversationTurn, 'news' | 'move'>> {
  const calls = responsePieces.filter((piece) => piece.kind === 'call');
  const texts: string[] = [];
  for (const { tool, args } of calls) {
    const parts = [args].flat().map((part) => (typeof part === 'string' ? part : JSON.stringify(part ?? '')));
    texts.push(yield* shortened([tool, ...parts], 'call'));
    if (needsPauses) yield;
  }
  const byId = new Map(calls.map(({ id }, at) => [id, texts[at]]));
  // A result such as "ok" means nothing without its call. If the call is unknown, use its id instead, so that the
  // result counts as new.
  const callOf = (id: string): string => {
    const next = texts.shift();
    return (id === '' ? next : byId.get(id)) ?? id.slice(0, SEARCHED_LENGTH.call);
  };
  // Treat a message as a reply to the model's text, unless it only accompanies tool results.
  const said = calls.length === 0 ? yield* modelTextOf(responsePieces) : undefined;
  const news: NewItem[] = [];
  const builder = new MoveBuilder(said === undefined || TEXT_ACTION.test(said));
  const add = (result: CallResult | undefined): void => {
    if (result === undefined) return;
    const item = fingerprintOf(result);
    news.push(item);
    builder.add(result, item);
  };
  for (const piece of added) {
    if (piece.kind === 'message') add(readMessage(said, yield* shortened(textsOf(piece.content))));
    if (piece.kind === 'result') add(yield* readResult(callOf(piece.id), piece));
    if (needsPauses) yield;
  }
  return { news, move: builder.move };
}

/** Reads a tool result. Returns undefined if the call still waits for approval. */
function* readResult(
  call: string,
  { content, isFailure = false }: ToolResult,
): Steps<CallResult | undefined> {
  const text = yield* shortened(textsOf(content));
  return isApprovalWait(text) ? undefined : { call, text, isFailure };
}

/**
 * Reads a message. Some clients add tagged reminders alongside tool results. Numbers in those reminders are
 * ignored, because they contain token or turn counts that keep changing.
 */
function readMessage(said: string | undefined, text: string): CallResult {
  const isReminder = said === undefined && text.startsWith('<');
  const counted = isReminder ? text.replace(/\d+/g, '') : text;
  return { call: said ?? '', text: counted, isFailure: false };
}

/**
 * Returns the model's text. If the text contains an action, returns only the action. Agents that do not use tool calls
 * write their thoughts first, and then their action.
 */
function* modelTextOf(responsePieces: readonly ConversationPiece[]): Steps<string> {
  const text = responsePieces
    .flatMap((piece) => (piece.kind === 'answer' ? textsOf(piece.content) : []))
    .join('\n');
  const action = text.slice(Math.max(0, text.search(TEXT_ACTION)));
  return yield* shortened([withoutNoticeIds(action)], 'call');
}

/**
 * Joins strings. The middle of a long one is replaced by its CRC-32, encoded as letters so that it is not mistaken for
 * a timestamp or an id.
 */
function* shortened(texts: readonly string[], of: keyof typeof SEARCHED_LENGTH = 'result'): Steps<string> {
  const text = texts.join('\n');
  const end = SEARCHED_LENGTH[of] / 2;
  if (text.length <= 2 * end) return text;
  const checksum = yield* inSteps(text.slice(end, -end), crc32, 0);
  const letters = String(checksum).replace(/\d/g, (digit) => 'ghijklmnop'.charAt(Number(digit)));
  return `${text.slice(0, end)} ${letters} ${text.slice(-end)}`;
}

/** The hash of the first user message; SEED if none of the first items has user text. */
function* openingOf(history: History): Steps<number> {
  for (let at = 0; at < Math.min(history.length, MAX_FIRST_ITEMS); at += 1) {
    const item = history.itemAt(at);
    const opening = item && hashes.has(item) ? hashes.get(item) : yield* hashOfItem(history, at);
    if (item) hashes.set(item, opening);
    if (opening !== undefined) return opening;
  }
  return SEED;
}

/** Applies an incremental hash function in steps. */
function* inSteps(text: string, add: (part: string, hash: number) => number, seed: number): Steps<number> {
  let hash = seed;
  for (let from = 0; from < text.length; from += HASH_STEP_LENGTH) {
    if (from > 0) yield;
    hash = add(text.slice(from, from + HASH_STEP_LENGTH), hash);
  }
  return hash;
}

/** Hashes an item's user text, or returns undefined if it has none. */
function* hashOfItem(history: History, at: number): Steps<number | undefined> {
  let hash: number | undefined;
  for (const piece of yield* history.piecesAt(at)) {
    if (piece.kind !== 'message' || !piece.isOfUser) continue;
    for (const text of textsOf(piece.content)) {
      hash = mix(hash ?? SEED, yield* inSteps(text, hashString, SEED));
      if (history.needsPauses) yield;
    }
  }
  return hash;
}
