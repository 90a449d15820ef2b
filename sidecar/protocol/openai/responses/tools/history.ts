// Restores withheld calls and their error results in the input of a Responses request.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { hasNotice, NOTICE_MARKER, splitAtNotices } from '../../../tool-calls/notice.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { type Piece, toResponses } from '../../../tool-calls/restored-responses.ts';
import type { ToolHistory, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';
import { isCall } from '../tool-types.ts';
import { toResult, toStored } from './call-items.ts';

/** The prefix of a notice's item id; the notice's id follows. Some clients send back only this id. */
export const NOTICE_ITEM = `msg_${NOTICE_MARKER}`;

export const history: ToolHistory = {
  signatureOf,
  toResult,
  toStored,
  restore(request, withheld) {
    const given = request.get('input');
    if (!Array.isArray(given) || !given.every(isMap)) return;
    const input: JsonObject[] = [];
    const pieces: Piece[] = [];
    for (const item of given) {
      if (isOfAgent(item)) {
        addResponses(input, pieces.splice(0), withheld);
        input.push(item);
      } else pieces.push(...restoreItem(item, withheld));
    }
    addResponses(input, pieces, withheld);
    request.set('input', input);
  },
  resume(request, { answerId, results }) {
    if (request.get('previous_response_id')) request.set('previous_response_id', answerId);
    if (results.length > 0) request.set('input', [...results, ...inputOf(request)]);
  },
  toFollowUp(request, { parts }, results) {
    // A forced tool choice would make the model call the same tool again.
    const choice = mapOf(request.get('tool_choice'));
    if (request.get('tool_choice') !== 'auto')
      request.set('tool_choice', choice.type === 'allowed_tools' ? { ...choice, mode: 'auto' } : undefined);
    // Reasoning can be sent back only if the provider stored it or returned it encrypted. Otherwise, drop the reasoning
    // and the item ids that depend on it.
    const isLost =
      request.get('store') === false && parts.some((item) => isReasoning(item) && !item.encrypted_content);
    const output = isLost
      ? parts.filter((item) => !isReasoning(item)).map((item) => ({ ...item, id: undefined }))
      : parts;
    request.set(
      'input',
      request.get('conversation') ? results : [...inputOf(request), ...output, ...results],
    );
  },
};

/** The id of a reasoning item, or of a reference to one. Clients that store nothing may omit it. */
function signatureOf(item: JsonObject): string {
  return isReasoning(item) ? textOf(item.id) : '';
}

function addResponses(input: JsonObject[], pieces: readonly Piece[], { messages }: WithheldCalls): void {
  for (const { parts, owed } of toResponses(pieces, { isCall, signatureOf })) {
    const restored = new Set(owed.map(({ part }) => part));
    for (const part of parts)
      if (isNotice(part, messages)) addForgotten(input, part);
      else input.push(restored.has(part) ? fitCall(part, input) : part);
    input.push(...owed.map(({ result }) => result));
  }
}

function restoreItem(item: JsonObject, withheld: WithheldCalls): Piece[] {
  const id = textOf(item.id);
  const isOurs = id.startsWith(NOTICE_ITEM);
  const text = assistantTextOf(item);
  const showsNoId = text === '' || withheld.messages.includes(text.trim());
  const referred = isOurs && showsNoId && withheld.findByNotice(id.slice(NOTICE_ITEM.length));
  const pieces = referred ? [referred] : splitAtNotices(text, (notice) => withheld.findByNotice(notice));
  if (pieces === undefined)
    return [
      { part: item },
      ...withheld.findAfterThinking(signatureOf(item)).map((call) => ({ part: call.part, call })),
    ];
  return pieces.map((piece, at) => {
    if (typeof piece !== 'string') return { part: piece.part, call: piece };
    // If a client has merged messages, the id belongs to the first one.
    const keepsId = at === 0 && id !== '' && !isOurs;
    const content = [{ type: 'output_text', text: piece, annotations: [] }];
    return {
      part: keepsId ? { ...item, content } : { role: 'assistant', phase: item.phase, content: piece },
    };
  });
}

/**
 * Removes the id from a function call if the client has dropped the reasoning that came with it. The API accepts a call
 * with an id only together with that reasoning.
 */
function fitCall(call: JsonObject, input: readonly JsonObject[]): JsonObject {
  const isOutput = (item: JsonObject): boolean =>
    isCall(item) || item.role === 'assistant' || item.type === 'item_reference';
  const before = input.findLast((item) => isReasoning(item) || !isOutput(item)) ?? {};
  return call.name === undefined || signatureOf(before) !== '' ? call : { ...call, id: undefined };
}

/**
 * Adds a notice as a plain assistant message, because its withheld call is no longer stored. The notice's id and the
 * preceding reasoning are dropped. The API rejects ids that it did not issue, and reasoning that lacks its following
 * item.
 */
function addForgotten(input: JsonObject[], notice: JsonObject): void {
  while (isReasoning(input.at(-1) ?? {})) input.pop();
  const content = assistantTextOf(notice);
  if (content !== '') input.push({ role: 'assistant', content });
}

function inputOf(request: RequestDocument): readonly unknown[] {
  const input = request.get('input');
  return typeof input === 'string' ? [{ role: 'user', content: input }] : listOf(input);
}

function isOfAgent({ role = 'assistant', type, execution }: JsonObject): boolean {
  if (type === 'tool_search_output') return execution === 'client';
  return role !== 'assistant' || textOf(type).endsWith('_call_output');
}

function isReasoning({ type, id }: JsonObject): boolean {
  return type === 'reasoning' || textOf(id).startsWith('rs_');
}

function isNotice(item: JsonObject, messages: readonly string[]): boolean {
  return item.id === undefined
    ? hasNotice(assistantTextOf(item), messages)
    : textOf(item.id).startsWith(NOTICE_ITEM);
}

function assistantTextOf({ role, content }: JsonObject): string {
  if (role !== 'assistant') return '';
  return typeof content === 'string'
    ? content
    : mapsOf(content)
        .map(({ text }) => textOf(text))
        .join('');
}
