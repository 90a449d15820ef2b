// Adds text to the system prompt of a request. The agent's own prompt stays in front, because some providers check it.

import { listOf, mapOf } from '../json/json.ts';
import { toPlainName } from './notice.ts';
import type { RequestDocument } from './request-document.ts';

/** Returns the note for a model whose request has lost these tools. The same tools give the same note. */
export function toRemovalNote(tools: readonly string[]): string {
  return (
    `[Flyball] A policy has made these tools unavailable: ${tools.map(toPlainName).join(', ')}. ` +
    'If the task needs one of them, begin your response by saying that it was unavailable. ' +
    'Never present what you remember as its result.'
  );
}

/** Appends text to content that is absent, a string, or a list of text blocks. */
export function appendText(content: unknown, text: string): unknown {
  if (Array.isArray(content)) return [...content, { type: 'text', text }];
  return typeof content === 'string' && content !== '' ? `${content}\n\n${text}` : text;
}

/** Appends text to the system message that starts the list in `field`, or inserts such a message. */
export function addSystemMessage(request: RequestDocument, field: string, text: string): void {
  const messages = listOf(request.get(field));
  const first = mapOf(messages[0]);
  request.set(
    field,
    first.role === 'system' || first.role === 'developer'
      ? messages.with(0, { ...first, content: appendText(first.content, text) })
      : [{ role: 'system', content: text }, ...messages],
  );
}
