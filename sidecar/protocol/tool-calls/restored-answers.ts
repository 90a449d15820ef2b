// One message of an agent's history, as the answers that the provider really gave.

import { type Json, textOf } from '../json/json.ts';
import { splitAtNotices } from './notice.ts';
import type { WithheldCall, WithheldCalls } from './tool-dialect.ts';

/** How an API writes the parts of a message. Text stands in a field `text`. */
export type PartForms = {
  isCall(part: Json): boolean;
  signatureOf(part: Json): string;
};

/** `withheld`: its calls whose results the agent does not have. */
export type RestoredAnswer = { readonly parts: Json[]; readonly withheld: WithheldCall[] };

type Piece = { readonly part: Json; readonly call?: WithheldCall };

/** Undefined where nothing of these parts is known as withheld. */
export function restoreAnswers(
  parts: readonly Json[],
  withheld: WithheldCalls,
  forms: PartForms,
): RestoredAnswer[] | undefined {
  const pieces = parts.flatMap((part) => toPieces(part, withheld, forms));
  if (pieces.every(({ call }) => call === undefined)) return undefined;
  const answers: RestoredAnswer[] = [];
  let partsLeft = 0;
  for (const { part, call } of pieces) {
    // An answer that was asked again had no call for the agent, whatever its client has dropped of it.
    const isOver = partsLeft === 0 || (Number.isFinite(partsLeft) && forms.isCall(part));
    if (isOver) answers.push({ parts: [], withheld: [] });
    answers.at(-1)?.parts.push(part);
    if (call !== undefined) answers.at(-1)?.withheld.push(call);
    partsLeft = call?.partsAfter ?? (isOver ? Number.POSITIVE_INFINITY : partsLeft - 1);
  }
  return answers.map((answer) => withCallsInOrder(answer, forms));
}

function toPieces(part: Json, withheld: WithheldCalls, { signatureOf }: PartForms): Piece[] {
  const toPiece = (piece: string | WithheldCall): Piece =>
    typeof piece === 'string' ? { part: { ...part, text: piece } } : { part: piece.part, call: piece };
  const pieces = splitAtNotices(textOf(part.text), (id) => withheld.ofNotice(id));
  return pieces?.map(toPiece) ?? [{ part }, ...withheld.behind(signatureOf(part)).map(toPiece)];
}

/** Some clients move all text, and so the notices, before the calls. */
function withCallsInOrder({ parts, withheld }: RestoredAnswer, { isCall }: PartForms): RestoredAnswer {
  const restored = new Set(withheld.map(({ part }) => part));
  const calls = parts.filter((part) => isCall(part) && !restored.has(part));
  for (const { part, callsBefore } of withheld) calls.splice(callsBefore, 0, part);
  return { parts: parts.map((part) => (isCall(part) && calls.shift()) || part), withheld };
}

/** The parts of the agent's next message with the missing results, each in the place of its call. */
export function withResults(
  parts: readonly Json[],
  withheld: readonly WithheldCall[],
  isResult: (part: Json) => boolean,
): Json[] {
  const all = [...parts];
  for (const { result, callsBefore } of withheld)
    all.splice(Math.min(callsBefore, all.findLastIndex(isResult) + 1), 0, result);
  return all;
}
