// Restores withheld calls and their error results in the messages of a converse request.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { restoreAnswers, withResults } from '../../../tool-calls/restored-answers.ts';
import type { ModelAnswer, WithheldCall, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';

const FORMS = { isCall: ({ toolUse }: JsonObject) => isMap(toolUse), signatureOf };

export function signatureOf({ reasoningContent }: JsonObject): string {
  const { reasoningText, redactedContent } = mapOf(reasoningContent);
  return textOf(redactedContent ?? mapOf(reasoningText).signature);
}

/** The result has no `status`, because most families of models reject that field. Its text says that it failed. */
export function toResult({ toolUse }: JsonObject, error: string): JsonObject {
  return { toolResult: { toolUseId: mapOf(toolUse).toolUseId, content: [{ text: error }] } };
}

export function toStored(call: JsonObject, { parts }: ModelAnswer): JsonObject {
  const isSigned = parts.some((part) => signatureOf(part) !== '');
  return isSigned ? call : { ...call, toolUse: { ...mapOf(call.toolUse), input: {} } };
}

export function restore(request: RequestDocument, withheld: WithheldCalls): void {
  const given = listOf(request.get('messages'));
  // Bedrock rejects a history with calls in a request without tools.
  if (given.length === 0 || !given.every(isMap) || !isMap(request.get('toolConfig'))) return;
  const messages: JsonObject[] = [];
  /** The calls of the last message in `messages` that have no result yet. */
  const open: WithheldCall[] = [];
  for (const message of given) {
    const isReply = message.role === 'user' && open.length > 0;
    if (isReply) messages.push(...toReply(open.splice(0), message));
    for (const [restored, calls] of isReply ? [] : toAnswers(message, withheld)) {
      messages.push(...toReply(open.splice(0)), restored);
      open.push(...calls);
    }
  }
  request.set('messages', [...messages, ...toReply(open)]);
}

export function askAgain(
  request: RequestDocument,
  { parts }: ModelAnswer,
  results: readonly JsonObject[],
): void {
  const { toolChoice, ...unforced } = mapOf(request.get('toolConfig'));
  // A forced tool would be chosen again.
  if (toolChoice !== undefined && mapOf(toolChoice).auto === undefined) request.set('toolConfig', unforced);
  // Models generate blank text blocks, but Bedrock rejects them as input.
  const content = parts.filter(({ text }) => typeof text !== 'string' || text.trim() !== '').map(toBlock);
  const turn = [
    { role: 'assistant', content },
    { role: 'user', content: results },
  ];
  request.set('messages', [...listOf(request.get('messages')), ...turn]);
}

/** The answers that a message of the model stands for, each with its withheld calls. Any other message stays. */
function toAnswers(message: JsonObject, withheld: WithheldCalls): [JsonObject, readonly WithheldCall[]][] {
  const answers = message.role === 'assistant' && restoreAnswers(mapsOf(message.content), withheld, FORMS);
  if (!answers) return [[message, []]];
  return answers.map((answer) => [{ ...message, content: answer.parts.map(toBlock) }, answer.withheld]);
}

/** The user's message with the results of these calls; none if there are no calls. */
function toReply(calls: readonly WithheldCall[], message: JsonObject = { role: 'user' }): JsonObject[] {
  if (calls.length === 0) return [];
  return [
    {
      ...message,
      content: withResults(mapsOf(message.content), calls, ({ toolResult }) => isMap(toolResult)),
    },
  ];
}

/** A block has exactly one member. */
function toBlock(part: JsonObject): JsonObject {
  return isMap(part.toolUse) ? { toolUse: part.toolUse } : part;
}
