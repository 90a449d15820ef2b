// Decides which requests at a host of the catalog are model calls. The catalogs list only base URLs, and the same
// hosts also sign users in, serve tools and show web pages. Those requests must not be counted or denied.

import { type CatalogApi, isBelowPrefix } from '../../../core/providers/hosts.ts';
import type { Service } from '../../protocol/protocol.ts';
import { FREE_METHODS, routeOf } from '../../protocol/route.ts';

/**
 * - governed: it calls a model, or probably does.
 * - other: it reads, or belongs to another service of the host.
 * - unknown: it changes something at an endpoint that Flyball does not know. It is forwarded, and reported.
 */
export type RequestKind = 'governed' | 'other' | 'unknown';

const OTHER_SERVICE_PATH = /\/(?:o?auth2?|login|mcp|sessions?|share|telemetry|users?)(?:\/|$)/i;

const MODEL_WORDS =
  /chat|completion|responses|messages|embed|image|audio|speech|tts|transcri|video|music|ocr|realtime|rerank|batches|generat|predict|inference\/|invocations|fine.?tun|-model$/i;

/** Classifies a request to the provider of `api`, whose protocol is that of `service`. `path` has no query. */
export function classifyRequest(
  api: CatalogApi,
  service: Service,
  method: string,
  path: string,
): RequestKind {
  const isBelow = isBelowPrefix(path, api.path);
  if (api.provider.isShared && !isBelow) return 'other';
  const { kind } = routeOf(service, method, path);
  if (kind === 'free') return 'other';
  if (kind !== 'unparsed' || api.provider.isShared) return 'governed';
  if (OTHER_SERVICE_PATH.test(path)) return 'other';
  // A read that is not free opens a WebSocket.
  return FREE_METHODS.has(method) || MODEL_WORDS.test(path) ? 'governed' : 'unknown';
}
