// API-neutral invariants for what the agent and the provider receive.

import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import { type Fields, isFields } from '../../../../../examples/provider/fields.ts';
import type { ApiRow, HistoryPiece } from './api-row.ts';
import { type GeneratedConversation, MESSAGE, TOOLS } from './conversation.ts';

const NOTICE = /\n\n\[The tool (\w+) was not run: [^\]]+\]\n\n/g;
const PLAIN_NOTICE = new RegExp(`\n\n(${MESSAGE.replace(/[$.()[\]\\]/g, '\\$&')})\n\n`, 'g');
const NOTE = /(?:\n\n)?\[Flyball\] .*/g;
const MARKS = /"cache_control"|"cachePoint"/g;
const TOOL_NAMES = new RegExp(TOOLS.join('|'), 'g');

/**
 * Returns the pieces of these messages without cache markers, which move with each request and are not part of a
 * prefix.
 */
export function piecesIn(row: ApiRow, messages: readonly Fields[]): HistoryPiece[] {
  return joinTexts(withoutMarks(messages).flatMap((message) => row.piecesOf(message)));
}

export function textIn(pieces: readonly HistoryPiece[]): string {
  return ofKind(pieces, 'text')
    .map(({ text }) => text)
    .join('');
}

export function ofKind(pieces: readonly HistoryPiece[], ...kinds: HistoryPiece['kind'][]): HistoryPiece[] {
  return pieces.filter(({ kind }) => kinds.includes(kind));
}

/** The pieces without the notes that Flyball added for the model. */
export function withoutNotes(pieces: readonly HistoryPiece[]): HistoryPiece[] {
  return pieces
    .map((piece) => ({ ...piece, text: piece.text.replaceAll(NOTE, '') }))
    .filter(({ kind, text }) => kind !== 'prompt' || text !== '');
}

/** What the notices name, which is their tool or else the policy's message, and the pieces without the notices. */
export function takeNotices(
  pieces: readonly HistoryPiece[],
  { hasMessage }: GeneratedConversation,
): { named: unknown[]; rest: HistoryPiece[] } {
  const notice = hasMessage ? PLAIN_NOTICE : NOTICE;
  const rest = pieces
    .map((piece) => (piece.kind === 'text' ? { ...piece, text: piece.text.replaceAll(notice, '') } : piece))
    .filter(({ kind, text }) => kind !== 'text' || text !== '');
  return { named: [...textIn(pieces).matchAll(notice)].map(([, name]) => name), rest: joinTexts(rest) };
}

/**
 * Checks the request apart from its history: only hidden tools are removed, and every cache marker still ends the same
 * prefix.
 */
export function checkFrame(row: ApiRow, sent: Fields, got: Fields, { hides }: GeneratedConversation): void {
  const [before, after] = [row.read(sent), row.read(got)];
  const isKept = (value: unknown): boolean => !hides || !JSON.stringify(value).includes('delete_');
  const namesIn = (value: unknown): string[] => JSON.stringify(value ?? []).match(TOOL_NAMES) ?? [];
  const marksIn = (value: unknown): string[] => JSON.stringify(value).match(MARKS) ?? [];
  // A cache marker before the first tool would mark an empty prefix, so it is dropped.
  const outlineOf = (tools: readonly Fields[]): string[] =>
    tools
      .flatMap((tool) => [...namesIn(tool), ...marksIn(tool)])
      .filter(isKept)
      .filter((entry, at) => at > 0 || TOOLS.includes(entry));
  expect(after.rest, 'other fields stay').toEqual(before.rest);
  expect(withoutMarks(after.tools), 'allowed tools stay').toEqual(withoutMarks(before.tools).filter(isKept));
  expect(namesIn(after.references), 'no reference is to a missing tool').toEqual(
    namesIn(before.references).filter(isKept),
  );
  expect(outlineOf(after.tools), 'the mark among the tools stays').toEqual(outlineOf(before.tools));
  expect(marksIn(got).length, 'there are at most 4 marks').toBeLessThanOrEqual(4);
  expect(marksIn(after.messages), 'the marks in the history stay').toEqual(marksIn(before.messages));
}

/** Checks the rules that every provider applies to a history. */
export function checkHistory(pieces: readonly HistoryPiece[]): void {
  const blank = ofKind(pieces, 'text', 'prompt').filter(({ text }) => text.trim() === '');
  expect(blank, 'no text is blank').toEqual([]);
  const keyOf = ({ id, tool }: HistoryPiece): string => String(id ?? tool);
  const keysOf = (own: readonly HistoryPiece[]): string[] =>
    own.every(({ id }) => id === undefined) ? own.map(keyOf) : own.map(keyOf).toSorted();
  let [calls, results]: [HistoryPiece[], HistoryPiece[]] = [[], []];
  for (const piece of [...pieces, undefined]) {
    if (piece?.kind === 'result') results.push(piece);
    else if (results.length > 0 || piece === undefined || piece.kind === 'prompt') {
      expect(keysOf(results), 'the results of an answer follow it').toEqual(keysOf(calls));
      [calls, results] = [[], []];
    }
    if (piece?.kind === 'call') calls.push(piece);
  }
}

/**
 * Checks that the history has everything that the agent wrote, and the model's original responses to the extent that
 * the agent keeps them.
 */
export function checkNothingLost(
  got: readonly HistoryPiece[],
  sent: readonly HistoryPiece[],
  given: readonly HistoryPiece[],
  { keeps }: GeneratedConversation,
): void {
  const own = (pieces: readonly HistoryPiece[]) =>
    ofKind(pieces, 'prompt', 'result').filter(({ text }) => !text.includes('was not run'));
  const outlineOf = (pieces: readonly HistoryPiece[]) => [
    textIn(pieces),
    ofKind(pieces, 'call').map(({ fields }) => fields),
  ];
  expect(own(got), "the agent's prompts and results stay").toEqual(own(sent));
  expect(outlineOf(got), "the model's texts and calls come back").toEqual(outlineOf(given));
  if (keeps === 'as it is')
    expect(
      joinTexts(ofKind(got, 'text', 'thinking', 'call')),
      'answers come back as they were given',
    ).toEqual(joinTexts(given));
}

/** Merges adjacent pieces that differ only in their text, because streams split text arbitrarily. */
function joinTexts(pieces: readonly HistoryPiece[]): HistoryPiece[] {
  const joined: HistoryPiece[] = [];
  for (const piece of pieces) {
    const last = joined.at(-1);
    const isCut = (piece.kind === 'text' || piece.kind === 'thinking') && piece.text !== '';
    if (isCut && last && isDeepStrictEqual({ ...last, text: '' }, { ...piece, text: '' }))
      joined.splice(-1, 1, { ...last, text: last.text + piece.text });
    else joined.push(piece);
  }
  return joined;
}

function withoutMarks(list: readonly Fields[]): Fields[] {
  return JSON.parse(JSON.stringify(list), (key, value: unknown) => {
    if (Array.isArray(value)) return value.filter((item) => !(isFields(item) && item.cachePoint));
    return key === 'cache_control' ? undefined : value;
  });
}
