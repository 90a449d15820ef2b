// Maps the paths of the Anthropic API to routes.

import { chat } from '../openai/chat/endpoint.ts';
import type { Route } from '../protocol.ts';
import { messages } from './messages/endpoint.ts';

const METERED: ReadonlyMap<string, Route> = new Map([
  ['/messages', { kind: 'metered', endpoint: messages }],
  ['/chat/completions', { kind: 'metered', endpoint: chat }],
]);

/** Meters messages, and the chat completions that Anthropic serves to OpenAI clients. */
export function route(method: string, path: string): Route | undefined {
  return method === 'POST' ? METERED.get(path) : undefined;
}
