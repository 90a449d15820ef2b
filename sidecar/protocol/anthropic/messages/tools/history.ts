// Restores withheld calls and their error results in the messages of a request.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { hasNotice } from '../../../tool-calls/notice.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { restoreAnswers, withResults } from '../../../tool-calls/restored-answers.ts';
import type {
  Continuation,
  ModelAnswer,
  WithheldCall,
  WithheldCalls,
} from '../../../tool-calls/tool-dialect.ts';

const FORMS = { isCall: ({ type }: JsonObject) => type === 'tool_use', signatureOf };

export function signatureOf(block: JsonObject): string {
  return textOf(block.type === 'redacted_thinking' ? block.data : block.signature);
}

export function toResult(call: JsonObject, error: string): JsonObject {
  return { type: 'tool_result', tool_use_id: call.id, is_error: true, content: error };
}

export function toStored(call: JsonObject, { parts }: ModelAnswer): JsonObject {
  return parts.some(isThinking) ? call : { ...call, input: {} };
}

export function restore(request: RequestDocument, withheld: WithheldCalls): void {
  const given = request.get('messages');
  if (!Array.isArray(given) || !given.every(isMap)) return;
  const messages: JsonObject[] = [];
  let owed: readonly WithheldCall[] = [];
  const addResults = (message: JsonObject = { role: 'user' }): void => {
    if (owed.length > 0)
      messages.push({ ...message, content: withResults(blocksOf(message), owed, isResult) });
    owed = [];
  };
  for (const message of given) {
    if (message.role === 'user' && owed.length > 0) addResults(message);
    else
      for (const [restored, calls] of restoreMessage(message, withheld)) {
        addResults();
        messages.push(restored);
        owed = calls;
      }
  }
  addResults();
  request.set('messages', messages);
}

function restoreMessage(
  message: JsonObject,
  withheld: WithheldCalls,
): [JsonObject, readonly WithheldCall[]][] {
  if (message.role !== 'assistant') return [[message, []]];
  const answers = restoreAnswers(blocksOf(message), withheld, FORMS);
  if (answers === undefined) return [[withOneThinking(message), []]];
  return answers.map((answer) => [{ ...message, content: answer.parts }, answer.withheld]);
}

/**
 * One message must not contain the thinking of two answers. After a notice whose call is no longer stored, keeps only
 * the later thinking.
 */
function withOneThinking(message: JsonObject): JsonObject {
  const blocks = blocksOf(message);
  const lastThinking = blocks.findLastIndex(isThinking);
  const at = blocks.findLastIndex(({ text }, index) => index < lastThinking && hasNotice(textOf(text)));
  if (at < 0) return message;
  const rest = blocks.filter((block) => !isThinking(block));
  return { ...message, content: [...blocks.slice(at).filter(isThinking), ...rest] };
}

export function resume(request: RequestDocument, { answerId, results }: Continuation): void {
  request.set('thread', { type: 'continue', previous_message_id: answerId });
  if (results.length > 0)
    request.set('messages', [{ role: 'user', content: results }, ...listOf(request.get('messages'))]);
}

export function askAgain(
  request: RequestDocument,
  { id, parts, container }: ModelAnswer,
  results: readonly JsonObject[],
): void {
  if (container) request.set('container', { ...mapOf(request.get('container')), id: container });
  // A forced tool would be chosen again.
  const { type, disable_parallel_tool_use } = mapOf(request.get('tool_choice'));
  if (type === 'tool' || type === 'any')
    request.set('tool_choice', { type: 'auto', disable_parallel_tool_use });
  if (isMap(request.get('thread'))) {
    request.set('messages', []);
    resume(request, { answerId: id, results });
    return;
  }
  // The API generates blank text blocks, but rejects them as input.
  const content = parts.filter((block) => block.type !== 'text' || textOf(block.text).trim() !== '');
  request.set('messages', [
    ...listOf(request.get('messages')),
    { role: 'assistant', content },
    { role: 'user', content: results },
  ]);
}

function blocksOf({ content }: JsonObject): JsonObject[] {
  return typeof content === 'string' ? [{ type: 'text', text: content }] : mapsOf(content);
}

function isThinking(block: JsonObject): boolean {
  return signatureOf(block) !== '';
}

function isResult({ type }: JsonObject): boolean {
  return type === 'tool_result';
}
