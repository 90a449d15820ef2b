// Which path of the Anthropic API is what.

import { chat } from '../openai/chat/endpoint.ts';
import type { Route } from '../protocol.ts';
import { messages } from './messages/endpoint.ts';

const METERED: ReadonlyMap<string, Route> = new Map([
  ['/messages', { kind: 'metered', endpoint: messages }],
  ['/chat/completions', { kind: 'metered', endpoint: chat }],
]);

/** Messages are metered, and the chat completions that it serves to clients of OpenAI. */
export function route(method: string, path: string): Route | undefined {
  return method === 'POST' ? METERED.get(path) : undefined;
}
