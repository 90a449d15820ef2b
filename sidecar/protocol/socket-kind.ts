// The paths at which providers serve WebSockets, and what the sidecar can read in them.

import type { Service } from './protocol.ts';
import { OTHER_SERVICE } from './providers.ts';
import { routeOf } from './route.ts';

/**
 * - responses: each `response.create` is the call that a POST to the same path makes.
 * - realtime: each response of the model is a call.
 * - unread: the whole session is one call on a paid route whose cost cannot be read.
 */
export type SocketKind = 'responses' | 'realtime' | 'unread';

/** OpenAI's translations and live sessions, and Gemini Live. */
const UNREAD =
  /\/realtime\/translations$|\/live\/sessions(?:\/[\w-]+\/(?:attach|fork))?$|[./]BidiGenerate\w+$/;

/** Returns the kind of WebSocket at this path, or undefined if it is not supported. `path` has no query. */
export function socketKindOf(service: Service, path: string): SocketKind | undefined {
  if (service === OTHER_SERVICE) return undefined;
  if (path.endsWith('/responses'))
    return routeOf(service, 'POST', path).kind === 'metered' ? 'responses' : undefined;
  if (path.endsWith('/realtime')) return 'realtime';
  return UNREAD.test(path) ? 'unread' : undefined;
}
