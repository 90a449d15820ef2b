// Restores withheld calls and their error results in the contents of a Gemini request.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { hasNotice } from '../../../tool-calls/notice.ts';
import { type RestoredTurn, restoreTurns } from '../../../tool-calls/restored-messages.ts';
import { restoreResponses, withResults } from '../../../tool-calls/restored-responses.ts';
import type { ToolHistory, WithheldCall, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';
import { callingOf, setCalling } from './offers.ts';
import { fieldOf } from './spelling.ts';

/** The history may contain a call as its streamed fragments. The first fragment has the name. */
const FORMS = {
  isCall: (part: JsonObject) => 'name' in mapOf(fieldOf(part, 'functionCall')),
  signatureOf: () => '',
};

/** The placeholder that Google documents for a call without a signature. */
const NO_SIGNATURE = 'skip_thought_signature_validator';

export const history: ToolHistory = {
  signatureOf: FORMS.signatureOf,
  toResult(call, error) {
    const { id, name } = mapOf(call.functionCall);
    return { functionResponse: { id, name, response: { error } } };
  },
  toStored: (call) =>
    call.thoughtSignature ? call : { ...call, functionCall: { ...mapOf(call.functionCall), args: {} } },
  restore: (request, withheld) =>
    restoreTurns(request, 'contents', (turn) => restoreTurn(turn, withheld), addResults),
  toFollowUp(request, { parts }, results) {
    const given = request.get('contents');
    // A single content object may be sent without an array or a role.
    const contents = (isMap(given) ? [given] : listOf(given)).map((content) =>
      mapOf(content).role ? content : { ...mapOf(content), role: 'user' },
    );
    request.set('contents', [...contents, { role: 'model', parts }, { role: 'user', parts: results }]);
    // A forced tool choice would make the model call the same tool again.
    const { mode, allowedFunctionNames } = callingOf(request);
    if (mode === 'ANY') setCalling(request, { mode: allowedFunctionNames ? 'VALIDATED' : 'AUTO' });
  },
};

/** Some clients store each stream event as a separate content. */
function restoreTurn(turn: readonly JsonObject[], withheld: WithheldCalls): RestoredTurn[] {
  const responses = turn[0]?.role === 'model' ? restoreResponses(partsOf(turn), withheld, FORMS) : undefined;
  if (responses === undefined) return [{ messages: withSignature(turn, withheld) }];
  return responses.map(({ parts, owed }) => ({ messages: [{ ...turn[0], parts }], owed }));
}

function addResults(turn: readonly JsonObject[], owed: readonly WithheldCall[]): JsonObject[] {
  const hasResult = ({ parts }: JsonObject): boolean => mapsOf(parts).some(isResult);
  const own = turn.filter(hasResult);
  const rest = turn.filter((content) => !hasResult(content));
  return [{ role: 'user', ...own[0], parts: withResults(partsOf(own), owed, isResult) }, ...rest];
}

function partsOf(turn: readonly JsonObject[]): JsonObject[] {
  return turn.flatMap(({ parts }) => mapsOf(parts)).filter((part) => part.text !== '' || isSigned(part));
}

/**
 * Adds the placeholder signature if needed. Only the first call of a response has a signature. If that call cannot be
 * restored, the next call gets the placeholder instead.
 */
function withSignature(
  turn: readonly JsonObject[],
  { hasUnmarked, messages }: WithheldCalls,
): readonly JsonObject[] {
  const parts = partsOf(turn);
  const first = parts.find(FORMS.isCall);
  if (first === undefined || isSigned(first)) return turn;
  if (!hasUnmarked && !parts.some(({ text }) => hasNotice(textOf(text), messages))) return turn;
  return [
    { ...turn[0], parts: parts.with(parts.indexOf(first), { ...first, thoughtSignature: NO_SIGNATURE }) },
  ];
}

function isSigned(part: JsonObject): boolean {
  return Boolean(fieldOf(part, 'thoughtSignature'));
}

function isResult(part: JsonObject): boolean {
  return isMap(fieldOf(part, 'functionResponse'));
}
