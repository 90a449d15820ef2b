// The `Protocol`s of servers that are compatible with OpenAI's API. Most of them also serve Anthropic's messages.

import { anthropic } from '../anthropic/protocol.ts';
import { openai } from '../openai/protocol.ts';
import type { Protocol } from '../protocol.ts';
import { createRoute, type ServerRoutes } from './route.ts';

const MESSAGES = /\/v1\/messages(?:\/count_tokens)?$|^\/messages$/;

/** Renders errors in the format of the API that the path belongs to. */
export const COMPATIBLE_ERRORS: Required<Omit<Protocol, 'route'>> = {
  toDenialResponse: (denial, context) =>
    (MESSAGES.test(context.path ?? '') ? anthropic : openai).toDenialResponse(denial, context),
  toErrorEvent: (body, path) =>
    (MESSAGES.test(path) ? undefined : openai.toErrorEvent?.(body, path)) ??
    `event: error\ndata: ${body}\n\n`,
};

/** The protocol of one server. */
export function compatible(routes: ServerRoutes = {}): Protocol {
  return { route: createRoute(routes), ...COMPATIBLE_ERRORS };
}
