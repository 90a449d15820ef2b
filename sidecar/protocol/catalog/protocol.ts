// The `Protocol` for providers in the catalog. Each provider serves a known API under its own path prefix, and many
// have several prefixes. An endpoint is therefore recognized by the end of its path.

import { COMPATIBLE_ERRORS } from '../compatible/protocol.ts';
import { createRoute } from '../compatible/route.ts';
import { gemini } from '../gemini/protocol.ts';
import type { Protocol, Route } from '../protocol.ts';
import { routePatterns } from '../route-patterns.ts';

const FREE: Route = { kind: 'free' };

/**
 * The numbers of trailing path segments to try. The longest known endpoint has three, such as `/responses/ID/cancel`.
 */
const ENDING_SEGMENTS = [3, 2, 1];

/** Matches the `/messages` paths of other APIs, for example for threads. */
const OTHER_MESSAGES = /\/(?!(?:v\d+|anthropic)\/)[^/]+\/messages$/;

/**
 * Matches an empty or dot segment. If a path contains one, its suffix does not reliably identify the endpoint that a
 * server will select.
 */
const AMBIGUOUS_SEGMENT = /\/\.{0,2}\//;

const GEMINI_ENDING = /\/models\/[^/]+:[a-zA-Z]+$/;

/**
 * A POST can be free only if its prefix is empty or ends in a version, because no server can interpret such a path
 * differently.
 */
const PLAIN_PREFIX = /^(?:(?:\/[\w-]+)*\/v\d+)?$/;

const FREE_POSTS = routePatterns('/files', '/batches/ID/cancel', '/tokenize', '/tokenizer', '/moderations');

const compatibleRoute = createRoute({});

function route(method: string, path: string): Route | undefined {
  if (AMBIGUOUS_SEGMENT.test(path)) return undefined;
  const [geminiEnding] = GEMINI_ENDING.exec(path) ?? [];
  if (geminiEnding !== undefined) return gemini.route(method, `/v1beta${geminiEnding}`);
  if (OTHER_MESSAGES.test(path)) return undefined;
  const segments = path.split('/').slice(1);
  for (const count of ENDING_SEGMENTS) {
    const ending = `/${segments.slice(-count).join('/')}`;
    const found = routeOfEnding(method, ending);
    if (found?.kind === 'free') return PLAIN_PREFIX.test(path.slice(0, -ending.length)) ? found : undefined;
    if (found !== undefined) return found;
  }
  return undefined;
}

function routeOfEnding(method: string, ending: string): Route | undefined {
  const isFree = method === 'POST' && FREE_POSTS.some((free) => free.test(ending));
  return isFree ? FREE : compatibleRoute(method, ending);
}

/** The catalog protocol. Errors use the format of the API that the path belongs to. */
export const catalogProtocol: Required<Protocol> = {
  route,
  toDenialResponse: (denial, context) =>
    (GEMINI_ENDING.test(context.path ?? '') ? gemini : COMPATIBLE_ERRORS).toDenialResponse(denial, context),
  toErrorEvent: (body, path) =>
    (GEMINI_ENDING.test(path) ? gemini.toErrorEvent?.(body, path) : undefined) ??
    COMPATIBLE_ERRORS.toErrorEvent(body, path),
};
