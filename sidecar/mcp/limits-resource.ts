// Serves an agent's limits as a resource of every MCP server that it uses.

import type { HttpResponse } from '../protocol/protocol.ts';
import type { McpBody } from './message.ts';
import { toResultResponse } from './own-responses.ts';

/** The entry in `resources/list`. */
export const LIMITS_RESOURCE = {
  uri: 'flyball://limits',
  name: 'flyball-limits',
  description: 'The rate limits and budgets of this agent, and what is left of each.',
  mimeType: 'application/json',
} as const;

/** The response to a request that reads the resource; undefined for any other request. */
export function toLimitsResponse(
  { isBatch, messages: [first] }: McpBody,
  limits: () => unknown,
): HttpResponse | undefined {
  const { uri, mimeType } = LIMITS_RESOURCE;
  if (isBatch || first?.id === undefined || first.method !== 'resources/read' || first.params.uri !== uri)
    return undefined;
  const contents = [{ uri, mimeType, text: JSON.stringify(limits()) }];
  return toResultResponse(first.id, { resultType: 'complete', cacheScope: 'private', ttlMs: 0, contents });
}
