// Finds the withheld calls behind plain notices. A plain notice is only a policy's `denialMessage`, so it cannot show
// its id. The id is derived from everything that the model had read before its turn instead. A request that repeats all
// of that learns nothing from the call, so no other conversation is revealed.

import { createHash, type Hash } from 'node:crypto';
import { isMap, type JsonObject, listOf, textOf } from '../json/json.ts';
import { scanAgain } from '../json/json-outline.ts';
import { NOTICE_ID_LENGTH, replacePlainNotices, toMarkedNotice } from './notice.ts';
import { fieldsOf, type RequestDocument } from './request-document.ts';
import { HISTORY_FIELDS, toMessage } from './request-messages.ts';

/** Fields of a request that the model does not read, and that clients change within a conversation. */
const SETTING =
  /^(?:stream|max|top|reasoning|thinking|tool_?[cC]hoice)|^(?:model|metadata|temperature|seed|output_config|service_tier|(?:generation|inference)Config)$/;

/** Fields of a message that differ with the way in which a client writes it, or that move with each request. */
const FORM = new Set(['role', 'type', 'cache_control', 'cachePoint', 'cacheControl']);

/** Whose conversation a request is, and the messages that its plain notices may have. */
export type PlainNoticeScope = { readonly caller: string; readonly messages: readonly string[] };

/** Whether the body may contain one of these messages, however its client escapes JSON. */
export function mayHavePlainNotice(body: Buffer, messages: readonly string[]): boolean {
  return messages.some((message) => (message.match(/[\w .]+/g) ?? []).every((run) => body.includes(run)));
}

/** Replaces each plain notice whose id `isKnown` accepts with a marked notice, which a dialect can restore. */
export function markPlainNotices(
  request: RequestDocument,
  scope: PlainNoticeScope,
  isKnown: (id: string) => boolean,
): void {
  const { field, items } = readHistory(request, scope, isKnown);
  if (Array.isArray(request.get(field))) request.set(field, items);
}

/** Returns a function that creates the ids of the plain notices in the response to this unedited request, in order. */
export function createPlainNoticeIds(request: RequestDocument, scope: PlainNoticeScope): () => string {
  return readHistory(request, scope, () => false).nextId;
}

function readHistory(
  request: RequestDocument,
  { caller, messages }: PlainNoticeScope,
  isKnown: (id: string) => boolean,
): { readonly field: string; readonly items: readonly unknown[]; nextId(): string } {
  const fields = new Map(fieldsOf(scanAgain(request.original)));
  const field = HISTORY_FIELDS.find((name) => fields.has(name)) ?? '';
  const read = createHash('sha256').update(`${caller}\n`);
  for (const name of [...fields.keys()].sort())
    if (name !== field && !SETTING.test(name)) read.update(name).update(fields.get(name) ?? '');
  let [beforeTurn, notices] = [read.copy(), 0];
  const nextId = (): string =>
    beforeTurn.copy().update(`#${notices++}`).digest('hex').slice(0, NOTICE_ID_LENGTH);
  const mark = (text: string): string =>
    replacePlainNotices(text, messages, (message) => {
      const id = nextId();
      return isKnown(id) ? toMarkedNotice(message, id) : message;
    });
  const items = [request.get(field)].flat().map((item) => {
    const message = toMessage(item);
    addValues(read, message);
    if (isOfModel(message)) return withTexts(message, mark);
    [beforeTurn, notices] = [read.copy(), 0];
    return item;
  });
  return { field, items, nextId };
}

/** In the Responses API, the model's calls and reasoning are items without a role, as are the agent's results. */
function isOfModel({ role, type }: JsonObject): boolean {
  if (role !== undefined) return role === 'assistant' || role === 'model';
  return /^(?:reasoning|item_reference)$|_call$/.test(textOf(type));
}

function addValues(hash: Hash, message: JsonObject): void {
  const due: unknown[] = [message];
  while (due.length > 0) {
    const value = due.pop();
    if (typeof value === 'object') for (const child of childrenOf(value)) due.push(child);
    else hash.update(`${String(value).length}:`).update(String(value));
  }
}

function childrenOf(value: unknown): readonly unknown[] {
  if (!isMap(value)) return listOf(value);
  return Object.entries(value).flatMap(([name, child]) => (FORM.has(name) ? [] : [child]));
}

/** Edits the texts of a message. Returns the same object if none changes. */
function withTexts(message: JsonObject, edit: (text: string) => string): JsonObject {
  const field = message.parts === undefined ? 'content' : 'parts';
  const given = message[field];
  if (typeof given === 'string') {
    const text = edit(given);
    return text === given ? message : { ...message, [field]: text };
  }
  const before = listOf(given);
  const parts = before.map((part) => {
    if (!isMap(part) || typeof part.text !== 'string' || part.thought || part.type === 'reasoning')
      return part;
    const text = edit(part.text);
    return text === part.text ? part : { ...part, text };
  });
  return parts.every((part, at) => part === before[at]) ? message : { ...message, [field]: parts };
}
