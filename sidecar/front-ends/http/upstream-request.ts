// Builds the upstream request from the client's request, omitting the headers that are not forwarded.

import { applySplices, type Splice, splicedParts } from '../../protocol/json/body-splice.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import type { OutgoingRequest } from '../../transport/http1/dispatcher.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { RequestHeaders } from './header-pass.ts';

/** An edited body up to this size is copied into one buffer. */
const MAX_COPIED_BYTES = 64 * 1_024;

/** The headers and body to send. `body` is undefined if it was not read. */
export type SentRequest = {
  readonly headers: RequestHeaders;
  readonly body: Buffer | undefined;
  /** The edits to the body. */
  readonly splices: readonly Splice[];
  /** How long the upstream may take to start its response, or pause within it, unless a setting overrides this. */
  readonly idleTimeoutMs: number;
};

/** Builds the request for the upstream. A body that was not read is streamed. */
export function toUpstreamRequest(
  messages: Messages,
  { paths, timeouts }: Upstream,
  target: UpstreamTarget,
  { headers: { forwarded }, body, splices, idleTimeoutMs }: SentRequest,
): OutgoingRequest {
  const path = paths[target.below] + target.pathAndQuery;
  const unread = messages.request.framing === 0 ? NO_BYTES : messages.body;
  return {
    method: messages.request.method,
    target: path.startsWith('/') ? path : `/${path}`,
    fields: forwarded,
    body: body === undefined ? unread : toSent(body, splices),
    headMs: timeouts.headersMs ?? idleTimeoutMs,
    idleTimeoutMs: timeouts.bodyMs ?? idleTimeoutMs,
  };
}

/**
 * Maps a request for `/upstream/NAME` to the upstream's URL exactly as configured, because many servers distinguish
 * `/rpc` from `/rpc/`.
 */
export function toExactTarget(
  { request }: Messages,
  { path }: Upstream,
  target: UpstreamTarget,
): UpstreamTarget {
  if (target.path !== '/' || target.below !== 'base' || request.target.endsWith(target.pathAndQuery))
    return target;
  return { ...target, below: 'origin', pathAndQuery: path + target.pathAndQuery.slice(1) };
}

/** Sets accept-encoding to `identity`, so that the response can be edited. */
export function requestUncompressed(headers: Pick<RequestHeaders, 'forwarded' | 'acceptEncodingAt'>): void {
  if (headers.acceptEncodingAt < 0) headers.acceptEncodingAt = headers.forwarded.push('accept-encoding');
  headers.forwarded[headers.acceptEncodingAt] = 'identity';
}

/**
 * Returns a copy of the request that asks the upstream to report usage in its stream. The response must be
 * uncompressed, so that the extra event can be removed.
 */
export function withUsageOption(
  request: OutgoingRequest,
  sent: SentRequest,
  splice: Splice,
): OutgoingRequest {
  const { forwarded, acceptEncodingAt } = sent.headers;
  const headers = [...forwarded];
  requestUncompressed({ forwarded: headers, acceptEncodingAt });
  return withSplices({ ...request, fields: headers }, sent, [splice]);
}

/** Returns the request with the body of `sent`. The given edits are applied in addition to those in `sent`. */
export function withSplices(
  request: OutgoingRequest,
  { body, splices }: SentRequest,
  more: readonly Splice[],
): OutgoingRequest {
  return { ...request, body: body === undefined ? NO_BYTES : toSent(body, [...splices, ...more]) };
}

function toSent(body: Buffer, splices: readonly Splice[]): OutgoingRequest['body'] {
  return splices.length > 0 && body.length > MAX_COPIED_BYTES
    ? splicedParts(body, splices)
    : applySplices(body, splices);
}
