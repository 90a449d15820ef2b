// Restores withheld calls and their error results in the contents of a Gemini request.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { hasNotice } from '../../../tool-calls/notice.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { restoreAnswers, withResults } from '../../../tool-calls/restored-answers.ts';
import type { ModelAnswer, WithheldCall, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';
import { callingOf, setCalling } from './offers.ts';
import { fieldOf } from './spelling.ts';

/** A history may have a call in the pieces in which it was streamed. The first has its name. */
const FORMS = {
  isCall: (part: JsonObject) => 'name' in mapOf(fieldOf(part, 'functionCall')),
  signatureOf: () => '',
};

/** The placeholder that Google documents for a call without a signature. */
const NO_SIGNATURE = 'skip_thought_signature_validator';

export function toResult(call: JsonObject, error: string): JsonObject {
  const { id, name } = mapOf(call.functionCall);
  return { functionResponse: { id, name, response: { error } } };
}

export function toStored(call: JsonObject): JsonObject {
  return call.thoughtSignature ? call : { ...call, functionCall: { ...mapOf(call.functionCall), args: {} } };
}

export function restore(request: RequestDocument, withheld: WithheldCalls): void {
  const given = request.get('contents');
  if (!Array.isArray(given) || !given.every(isMap)) return;
  const contents: JsonObject[] = [];
  let owed: readonly WithheldCall[] = [];
  const addResults = (turn: readonly JsonObject[]): void => {
    const own = turn.filter((content) => owed.length > 0 && mapsOf(content.parts).some(isResult));
    if (owed.length > 0)
      contents.push({ role: 'user', ...own[0], parts: withResults(partsOf(own), owed, isResult) });
    const taken = new Set(own);
    for (const content of turn) if (!taken.has(content)) contents.push(content);
    owed = [];
  };
  for (const turn of toTurns(given)) {
    const answers = turn[0]?.role === 'model' ? restoreAnswers(partsOf(turn), withheld, FORMS) : undefined;
    if (answers === undefined) addResults(withSignature(turn, withheld));
    for (const answer of answers ?? []) {
      addResults([]);
      contents.push({ ...turn[0], parts: answer.parts });
      owed = answer.withheld;
    }
  }
  addResults([]);
  request.set('contents', contents);
}

/** Groups consecutive contents with the same role. Some clients store each stream event as a separate content. */
function toTurns(contents: readonly JsonObject[]): JsonObject[][] {
  const turns: JsonObject[][] = [];
  for (const [at, content] of contents.entries()) {
    if (at === 0 || content.role !== contents[at - 1]?.role) turns.push([]);
    turns.at(-1)?.push(content);
  }
  return turns;
}

function partsOf(turn: readonly JsonObject[]): JsonObject[] {
  return turn.flatMap(({ parts }) => mapsOf(parts)).filter((part) => part.text !== '' || isSigned(part));
}

/**
 * Only the first call of an answer has a signature. If that call cannot be restored, the next one gets the placeholder.
 */
function withSignature(turn: readonly JsonObject[], { hasUnmarked }: WithheldCalls): readonly JsonObject[] {
  const parts = partsOf(turn);
  const first = parts.find(FORMS.isCall);
  if (first === undefined || isSigned(first)) return turn;
  if (!hasUnmarked && !parts.some(({ text }) => hasNotice(textOf(text)))) return turn;
  return [
    { ...turn[0], parts: parts.with(parts.indexOf(first), { ...first, thoughtSignature: NO_SIGNATURE }) },
  ];
}

export function askAgain(
  request: RequestDocument,
  { parts }: ModelAnswer,
  results: readonly JsonObject[],
): void {
  const given = request.get('contents');
  // A single content needs no list and no role.
  const contents = (isMap(given) ? [given] : listOf(given)).map((content) =>
    mapOf(content).role ? content : { ...mapOf(content), role: 'user' },
  );
  request.set('contents', [...contents, { role: 'model', parts }, { role: 'user', parts: results }]);
  // A forced tool would be chosen again.
  const { mode, allowedFunctionNames } = callingOf(request);
  if (mode === 'ANY') setCalling(request, { mode: allowedFunctionNames ? 'VALIDATED' : 'AUTO' });
}

function isSigned(part: JsonObject): boolean {
  return Boolean(fieldOf(part, 'thoughtSignature'));
}

function isResult(part: JsonObject): boolean {
  return isMap(fieldOf(part, 'functionResponse'));
}
