// Restores withheld calls in `messages` whose content is a list of blocks, as Anthropic and Bedrock have them.

import { isMap, type JsonObject, mapsOf, textOf } from '../json/json.ts';
import { hasNotice } from './notice.ts';
import type { RequestDocument } from './request-document.ts';
import { type PartForms, restoreAnswers, withResults } from './restored-answers.ts';
import type { WithheldCall, WithheldCalls } from './tool-dialect.ts';

export type MessageForms = PartForms & {
  isResult(block: JsonObject): boolean;
  /** A part as a request must have it. */
  toBlock(part: JsonObject): JsonObject;
};

export function restoreMessages(
  request: RequestDocument,
  withheld: WithheldCalls,
  forms: MessageForms,
): void {
  const given = request.get('messages');
  if (!Array.isArray(given) || !given.every(isMap)) return;
  const messages: JsonObject[] = [];
  let owed: readonly WithheldCall[] = [];
  const addResults = (message: JsonObject = { role: 'user' }): void => {
    if (owed.length > 0)
      messages.push({ ...message, content: withResults(blocksOf(message), owed, forms.isResult) });
    owed = [];
  };
  for (const message of given) {
    if (message.role === 'user' && owed.length > 0) addResults(message);
    else
      for (const [restored, calls] of restoreMessage(message, withheld, forms)) {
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
  forms: MessageForms,
): [JsonObject, readonly WithheldCall[]][] {
  if (message.role !== 'assistant') return [[message, []]];
  const answers = restoreAnswers(blocksOf(message), withheld, forms);
  if (answers === undefined) return [[withOneThinking(message, forms), []]];
  return answers.map((answer) => [{ ...message, content: answer.parts.map(forms.toBlock) }, answer.withheld]);
}

/**
 * One message must not contain the thinking of two answers. After a notice whose call is no longer stored, keeps only
 * the later thinking.
 */
function withOneThinking(message: JsonObject, { signatureOf }: PartForms): JsonObject {
  const blocks = blocksOf(message);
  const lastThinking = blocks.findLastIndex(signatureOf);
  const at = blocks.findLastIndex(({ text }, index) => index < lastThinking && hasNotice(textOf(text)));
  if (at < 0) return message;
  const rest = blocks.filter((block) => signatureOf(block) === '');
  return { ...message, content: [...blocks.slice(at).filter(signatureOf), ...rest] };
}

function blocksOf({ content }: JsonObject): JsonObject[] {
  return typeof content === 'string' ? [{ type: 'text', text: content }] : mapsOf(content);
}
