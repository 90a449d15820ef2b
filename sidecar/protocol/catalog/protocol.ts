// The `Protocol` of the catalog's providers. Each puts a prefix of its own before a known API, and many have several
// prefixes, so an endpoint is recognized by the end of its path.

import { COMPATIBLE_ERRORS } from '../compatible/protocol.ts';
import { createRoute } from '../compatible/route.ts';
import { gemini } from '../gemini/protocol.ts';
import type { Protocol, Route } from '../protocol.ts';
import { routePatterns } from '../route-patterns.ts';

const FREE: Route = { kind: 'free' };

/** The longest path of a known endpoint has three segments, such as `/responses/ID/cancel`. */
const ENDING_SEGMENTS = [3, 2, 1];

/** Other APIs have messages too, such as those of a thread. */
const OTHER_MESSAGES = /\/(?!(?:v\d+|anthropic)\/)[^/]+\/messages$/;

const GEMINI_ENDING = /\/models\/[^/]+:[a-zA-Z]+$/;

const FREE_POSTS = routePatterns('/files', '/batches/ID/cancel', '/tokenize', '/tokenizer', '/moderations');

const compatibleRoute = createRoute({});

function route(method: string, path: string): Route | undefined {
  const [geminiEnding] = GEMINI_ENDING.exec(path) ?? [];
  if (geminiEnding !== undefined) return gemini.route(method, `/v1beta${geminiEnding}`);
  if (OTHER_MESSAGES.test(path)) return undefined;
  const segments = path.split('/').slice(1);
  for (const count of ENDING_SEGMENTS) {
    const ending = `/${segments.slice(-count).join('/')}`;
    const found = compatibleRoute(method, ending);
    if (found !== undefined) return found;
    if (method === 'POST' && FREE_POSTS.some((free) => free.test(ending))) return FREE;
  }
  return undefined;
}

/** Errors have the format of the API that the path belongs to. */
export const catalogProtocol: Required<Protocol> = {
  route,
  toDenialResponse: (denial, context) =>
    (GEMINI_ENDING.test(context.path ?? '') ? gemini : COMPATIBLE_ERRORS).toDenialResponse(denial, context),
  toErrorEvent: (body, path) =>
    (GEMINI_ENDING.test(path) ? gemini.toErrorEvent?.(body, path) : undefined) ??
    COMPATIBLE_ERRORS.toErrorEvent(body, path),
};
