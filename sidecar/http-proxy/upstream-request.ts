// What the upstream is asked: the caller's request as it came, but for the headers that are not its business.

import { NO_BYTES } from '../http1/body-piece.ts';
import type { OutgoingRequest } from '../http1/dispatcher.ts';
import type { Messages } from '../http1/request-handler.ts';
import { applySplices, type Splice, splicedParts } from '../protocol/json/body-splice.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { RequestHeaders } from './header-pass.ts';
import type { UpstreamTarget } from '../upstream/target.ts';

/** Up to here a changed body is copied, and leaves in one piece. */
const MAX_COPIED_BYTES = 64 * 1_024;

/** What is known of a request beside its line. `body` is undefined for one that was not read. */
export type SentRequest = {
  readonly headers: RequestHeaders;
  readonly body: Buffer | undefined;
  /** What is changed in the body. */
  readonly splices: readonly Splice[];
  /** How long the upstream may take to begin its answer, and be silent in it, where no setting says so. */
  readonly silenceMs: number;
};

/** The request for the upstream. A body that was not read is sent on as it comes. */
export function toUpstreamRequest(
  messages: Messages,
  { paths, timeouts }: Upstream,
  target: UpstreamTarget,
  { headers: { forwarded }, body, splices, silenceMs }: SentRequest,
): OutgoingRequest {
  const path = paths[target.below] + target.pathAndQuery;
  const unread = messages.request.framing === 0 ? NO_BYTES : messages.body;
  return {
    method: messages.request.method,
    target: path.startsWith('/') ? path : `/${path}`,
    fields: forwarded,
    body: body === undefined ? unread : toSent(body, splices),
    headMs: timeouts.headersMs ?? silenceMs,
    silenceMs: timeouts.bodyMs ?? silenceMs,
  };
}

/** An MCP request to `/upstream/NAME` goes to the upstream's URL as it was written: `/mcp` and `/mcp/` are two paths to many servers. */
export function toMcpTarget(
  { request }: Messages,
  { path }: Upstream,
  target: UpstreamTarget,
): UpstreamTarget {
  if (target.path !== '/' || target.below !== 'base' || request.target.endsWith(target.pathAndQuery))
    return target;
  return { ...target, below: 'origin', pathAndQuery: path + target.pathAndQuery.slice(1) };
}

/** Changes the headers so that the answer can be edited. */
export function askUncompressed(headers: Pick<RequestHeaders, 'forwarded' | 'acceptEncodingAt'>): void {
  if (headers.acceptEncodingAt < 0) headers.acceptEncodingAt = headers.forwarded.push('accept-encoding');
  headers.forwarded[headers.acceptEncodingAt] = 'identity';
}

/** A request that asks for usage in its stream. That must come back readable: the extra event is taken out on the way. */
export function askingForUsage(
  request: OutgoingRequest,
  { headers: { forwarded, acceptEncodingAt }, body, splices }: SentRequest,
  splice: Splice,
): OutgoingRequest {
  const headers = [...forwarded];
  askUncompressed({ forwarded: headers, acceptEncodingAt });
  return {
    ...request,
    fields: headers,
    body: body === undefined ? NO_BYTES : toSent(body, [...splices, splice]),
  };
}

function toSent(body: Buffer, splices: readonly Splice[]): OutgoingRequest['body'] {
  return splices.length > 0 && body.length > MAX_COPIED_BYTES
    ? splicedParts(body, splices)
    : applySplices(body, splices);
}
