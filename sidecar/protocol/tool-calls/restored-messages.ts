// Restores withheld calls in a list of messages, and adds their results.

import { isMap, type JsonObject, listOf, mapsOf, textOf } from '../json/json.ts';
import { hasNotice } from './notice.ts';
import type { RequestDocument } from './request-document.ts';
import { type PartForms, restoreResponses, withResults } from './restored-responses.ts';
import type { WithheldCall, WithheldCalls } from './tool-dialect.ts';

/**
 * A turn, which is a sequence of messages with the same role. It also lists the turn's calls that still need a result.
 */
export type RestoredTurn = {
  readonly messages: readonly JsonObject[];
  readonly owed?: readonly WithheldCall[];
};

/**
 * Restores withheld calls turn by turn. If a turn has withheld calls, `addResults` is called with the next turn. At the
 * end of the history, the next turn is empty.
 */
export function restoreTurns(
  request: RequestDocument,
  field: string,
  restore: (turn: readonly JsonObject[]) => RestoredTurn[],
  addResults: (turn: readonly JsonObject[], owed: readonly WithheldCall[]) => JsonObject[],
): void {
  const given = request.get(field);
  if (!Array.isArray(given) || !given.every(isMap)) return;
  const turns: JsonObject[][] = [];
  for (const [at, message] of given.entries()) {
    if (at === 0 || message.role !== given[at - 1]?.role) turns.push([]);
    turns.at(-1)?.push(message);
  }
  const restored = [...turns.flatMap(restore), { messages: [] }].flatMap(({ messages }, at, all) => {
    const { owed = [] }: Partial<RestoredTurn> = all[at - 1] ?? {};
    return owed.length > 0 ? addResults(messages, owed) : messages;
  });
  request.set(field, restored);
}

/** The request field that holds the messages, and the role of a message with tool results. */
export type MessageLayout = { readonly field: string; readonly resultRole: string };

const USUAL_LAYOUT: MessageLayout = { field: 'messages', resultRole: 'user' };

/** The message format of an API that represents content as a list of blocks, such as Anthropic or Bedrock. */
export type MessageForms = PartForms & {
  /** Default: `messages`, with results in user messages. */
  readonly layout?: MessageLayout;
  isResult(block: JsonObject): boolean;
  /** Converts a part to its request format. */
  toBlock(part: JsonObject): JsonObject;
};

export function restoreMessages(
  request: RequestDocument,
  withheld: WithheldCalls,
  forms: MessageForms,
): void {
  const { field, resultRole } = forms.layout ?? USUAL_LAYOUT;
  const restore = (message: JsonObject): RestoredTurn[] => {
    if (message.role !== 'assistant') return [{ messages: [message] }];
    const responses = restoreResponses(blocksOf(message), withheld, forms);
    if (responses === undefined) return [{ messages: [withOneThinking(message, withheld, forms)] }];
    return responses.map(({ parts, owed }) => ({
      messages: [{ ...message, content: parts.map(forms.toBlock) }],
      owed,
    }));
  };
  const addResults = (turn: readonly JsonObject[], owed: readonly WithheldCall[]): JsonObject[] => {
    const [first = {}, ...rest] = turn[0]?.role === resultRole ? turn : [{ role: resultRole }, ...turn];
    return [{ ...first, content: withResults(blocksOf(first), owed, forms.isResult) }, ...rest];
  };
  restoreTurns(request, field, (turn) => turn.flatMap(restore), addResults);
}

/** Adds a response and its results. Models generate blank text blocks, but the APIs reject them as input. */
export function addExchange(
  request: RequestDocument,
  blocks: readonly JsonObject[],
  results: readonly JsonObject[],
  { field, resultRole }: MessageLayout = USUAL_LAYOUT,
): void {
  const content = blocks.filter(({ text }) => typeof text !== 'string' || text.trim() !== '');
  const messages = listOf(request.get(field));
  request.set(field, [...messages, { role: 'assistant', content }, { role: resultRole, content: results }]);
}

/**
 * Removes thinking that belongs to an earlier response, because a message must not contain thinking from two responses.
 * This happens when a notice's call is no longer stored. Only the thinking after that notice is kept.
 */
function withOneThinking(
  message: JsonObject,
  { messages }: WithheldCalls,
  { signatureOf }: PartForms,
): JsonObject {
  const blocks = blocksOf(message);
  const lastThinking = blocks.findLastIndex(signatureOf);
  const at = blocks.findLastIndex(
    ({ text }, index) => index < lastThinking && hasNotice(textOf(text), messages),
  );
  if (at < 0) return message;
  const rest = blocks.filter((block) => signatureOf(block) === '');
  return { ...message, content: [...blocks.slice(at).filter(signatureOf), ...rest] };
}

function blocksOf({ content }: JsonObject): JsonObject[] {
  return typeof content === 'string' ? [{ type: 'text', text: content }] : mapsOf(content);
}
