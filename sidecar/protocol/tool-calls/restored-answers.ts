// Splits one message in an agent's history back into the answers that the provider really gave.

import { type JsonObject, textOf } from '../json/json.ts';
import { splitAtNotices } from './notice.ts';
import type { WithheldCall, WithheldCalls } from './tool-dialect.ts';

/** How an API writes the parts of a message. Text is always in the field `text`. */
export type PartForms = {
  isCall(part: JsonObject): boolean;
  signatureOf(part: JsonObject): string;
};

/** `withheld` lists the answer's calls for which the agent has no result. */
export type RestoredAnswer = { readonly parts: JsonObject[]; readonly withheld: WithheldCall[] };

type Piece = { readonly part: JsonObject; readonly call?: WithheldCall };

/** Restores the answers in a message. Returns undefined if the parts refer to no known withheld call. */
export function restoreAnswers(
  parts: readonly JsonObject[],
  withheld: WithheldCalls,
  forms: PartForms,
): RestoredAnswer[] | undefined {
  const pieces = parts.flatMap((part) => toPieces(part, withheld, forms));
  if (pieces.every(({ call }) => call === undefined)) return undefined;
  const answers: RestoredAnswer[] = [];
  let partsLeft = 0;
  for (const { part, call } of pieces) {
    // If the model was asked again, the earlier answer had no call for the agent. So a call starts the next answer,
    // even if the client dropped parts.
    const isOver = partsLeft === 0 || (Number.isFinite(partsLeft) && forms.isCall(part));
    if (isOver) answers.push({ parts: [], withheld: [] });
    answers.at(-1)?.parts.push(part);
    if (call !== undefined) answers.at(-1)?.withheld.push(call);
    partsLeft = call?.partsAfter ?? (isOver ? Number.POSITIVE_INFINITY : partsLeft - 1);
  }
  return answers.map((answer) => withCallsInOrder(answer, forms));
}

function toPieces(part: JsonObject, withheld: WithheldCalls, { signatureOf }: PartForms): Piece[] {
  const toPiece = (piece: string | WithheldCall): Piece =>
    typeof piece === 'string' ? { part: { ...part, text: piece } } : { part: piece.part, call: piece };
  const pieces = splitAtNotices(textOf(part.text), (id) => withheld.ofNotice(id));
  return pieces?.map(toPiece) ?? [{ part }, ...withheld.behind(signatureOf(part)).map(toPiece)];
}

/** Restores the order of the calls. Some clients move all text, including notices, before the calls. */
function withCallsInOrder({ parts, withheld }: RestoredAnswer, { isCall }: PartForms): RestoredAnswer {
  const restored = new Set(withheld.map(({ part }) => part));
  const calls = parts.filter((part) => isCall(part) && !restored.has(part));
  for (const { part, callsBefore } of withheld) calls.splice(callsBefore, 0, part);
  return { parts: parts.map((part) => (isCall(part) && calls.shift()) || part), withheld };
}

/** Inserts the missing results into the agent's next message, each at the position of its call. */
export function withResults(
  parts: readonly JsonObject[],
  withheld: readonly WithheldCall[],
  isResult: (part: JsonObject) => boolean,
): JsonObject[] {
  const all = [...parts];
  for (const { result, callsBefore } of withheld)
    all.splice(Math.min(callsBefore, all.findLastIndex(isResult) + 1), 0, result);
  return all;
}
