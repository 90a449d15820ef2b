// Maps the paths of a server that is compatible with OpenAI's API to routes.

import { messages } from '../anthropic/messages/endpoint.ts';
import { chat } from '../openai/chat/endpoint.ts';
import { route as openaiRoute } from '../openai/route.ts';
import type { Protocol, Route } from '../protocol.ts';
import { pooling } from './pooling.ts';

/** How a server differs from OpenAI. */
export type ServerRoutes = {
  /**
   * Whether the server uses an API version other than `/v1`. Calls sent to the OpenAI base URL still have the `/v1`
   * prefix.
   */
  readonly hasOtherVersion?: boolean;
  /** Additional paths, without the version, that have the format of chat completions. */
  readonly chatPaths?: readonly string[];
  /** The paths, without the version, that rerank, score or classify their input, and cost only its tokens. */
  readonly poolingPaths?: readonly string[];
};

const FREE: Route = { kind: 'free' };
const CHAT: Route = { kind: 'metered', endpoint: chat };
const MESSAGES: Route = { kind: 'metered', endpoint: messages };
const POOLING: Route = { kind: 'metered', endpoint: pooling };

const VERSION = /^\/v1(?=\/)/;

export function createRoute({
  hasOtherVersion,
  chatPaths = [],
  poolingPaths = [],
}: ServerRoutes): Protocol['route'] {
  const posts = new Map<string, Route>([
    ...['/chat/completions', '/completions', ...chatPaths].map((path) => [path, CHAT] as const),
    ...poolingPaths.map((path) => [path, POOLING] as const),
    ['/messages', MESSAGES],
    ['/messages/count_tokens', FREE],
    ['/responses/input_tokens', FREE],
  ]);
  return (method, given) => {
    const path = hasOtherVersion ? given.replace(VERSION, '') : given;
    if (method !== 'POST') return openaiRoute(method, path);
    // Videos are not metered, because each server uses different fields for their length and size.
    if (path === '/videos') return undefined;
    return posts.get(path) ?? openaiRoute(method, path);
  };
}
