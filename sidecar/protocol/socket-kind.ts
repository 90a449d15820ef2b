// The paths at which providers serve WebSockets, and what the sidecar can read in them.

import type { Service } from './protocol.ts';
import { OTHER_SERVICE } from './providers.ts';
import { routeOf } from './route.ts';

/**
 * How the calls on a WebSocket are counted.
 * - responses: each `response.create` is equivalent to a POST to the same path.
 * - realtime: each model response is a call.
 * - unread: the entire session is one paid call that cannot be metered.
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
