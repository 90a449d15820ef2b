// Splits one message in an agent's history back into the provider's original responses.

import { type JsonObject, textOf } from '../json/json.ts';
import { splitAtNotices } from './notice.ts';
import type { WithheldCall, WithheldCalls } from './tool-dialect.ts';

/** How an API writes the parts of a message. Text is always in the field `text`. */
export type PartForms = {
  isCall(part: JsonObject): boolean;
  signatureOf(part: JsonObject): string;
};

/** One restored response. `owed` lists the calls that still need a result. */
export type RestoredResponse = { readonly parts: JsonObject[]; readonly owed: WithheldCall[] };

export type Piece = { readonly part: JsonObject; readonly call?: WithheldCall };

/** Restores the responses in a message. Returns undefined if the parts refer to no known withheld call. */
export function restoreResponses(
  parts: readonly JsonObject[],
  withheld: WithheldCalls,
  forms: PartForms,
): RestoredResponse[] | undefined {
  const pieces = parts.flatMap((part) => toPieces(part, withheld, forms));
  if (pieces.every(({ call }) => call === undefined)) return undefined;
  return toResponses(pieces, forms);
}

/** Groups the model's output between two agent messages into responses. */
export function toResponses(pieces: readonly Piece[], forms: PartForms): RestoredResponse[] {
  const responses: RestoredResponse[] = [];
  let partsLeft = 0;
  for (const { part, call } of pieces) {
    // Bedrock's cache marker is a separate part, which belongs with the preceding content.
    if (part.cachePoint && responses.at(-1)?.parts.push(part)) continue;
    // The model is asked again only if its response had no call for the agent. A call must therefore belong to the next
    // response, even if the client dropped parts.
    if (partsLeft === 0 || (Number.isFinite(partsLeft) && forms.isCall(part))) {
      responses.push({ parts: [], owed: [] });
      partsLeft = Number.POSITIVE_INFINITY;
    }
    responses.at(-1)?.parts.push(part);
    if (call !== undefined) responses.at(-1)?.owed.push(call);
    partsLeft = call?.partsAfter ?? partsLeft - 1;
  }
  return responses.map((response) => withCallsInOrder(response, forms));
}

/**
 * Splits a part without duplicating any field. The cache marker stays at the end, and the last text part keeps the
 * other fields.
 */
function toPieces(part: JsonObject, withheld: WithheldCalls, { signatureOf }: PartForms): Piece[] {
  const pieces = splitAtNotices(textOf(part.text), (id) => withheld.findByNotice(id));
  if (pieces === undefined)
    return [
      { part },
      ...withheld.findAfterThinking(signatureOf(part)).map((call) => ({ part: call.part, call })),
    ];
  const { cache_control, ...fields } = part;
  const lastText = pieces.findLastIndex((piece) => typeof piece === 'string');
  return pieces.map((piece, at) => {
    const mark = cache_control && at === pieces.length - 1 ? { cache_control } : {};
    if (typeof piece === 'string')
      return { part: { ...(at === lastText ? fields : { type: part.type }), text: piece, ...mark } };
    const call = { ...piece, part: { ...piece.part, ...mark } };
    return { part: call.part, call };
  });
}

/** Restores the order of the calls. Some clients move all text, including notices, before the calls. */
function withCallsInOrder({ parts, owed }: RestoredResponse, { isCall }: PartForms): RestoredResponse {
  const restored = new Set(owed.map(({ part }) => part));
  const calls = parts.filter((part) => isCall(part) && !restored.has(part));
  for (const { part, callsBefore } of owed) calls.splice(callsBefore, 0, part);
  return { parts: parts.map((part) => (isCall(part) && calls.shift()) || part), owed };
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
