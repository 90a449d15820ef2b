// Builds and sends the web UI server's responses.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ProblemReply } from '../../core/page/page-api.ts';
import { toId } from './page-input.ts';

export type PageReply = {
  readonly status: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
};

const HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
};

const JSON_TYPE = 'application/json; charset=utf-8';

export function toJsonReply(data: unknown, headers: PageReply['headers'] = {}): PageReply {
  return { status: 200, body: JSON.stringify(data), headers: { 'content-type': JSON_TYPE, ...headers } };
}

export function toProblemReply(
  { status, detail, process }: ProblemReply,
  headers: PageReply['headers'] = {},
): PageReply {
  return { ...toJsonReply({ status, detail, process }, headers), status };
}

/** Adds an ETag of `content`. A browser may cache the response, and revalidates it each time. */
export function withTag(reply: PageReply, content = reply.body): PageReply {
  const headers = { etag: `"${toId(content)}"`, 'cache-control': 'private, no-cache' };
  return { ...reply, headers: { ...reply.headers, ...headers } };
}

/**
 * Builds a JSON response for a view. The ETag excludes the server timestamp `at`, because the browser advances its
 * cached timestamp by itself.
 */
export function toViewReply(view: object): PageReply {
  return withTag(toJsonReply(view), JSON.stringify({ ...view, at: undefined }));
}

export function sendReply(request: IncomingMessage, response: ServerResponse, reply: PageReply): void {
  const { etag } = reply.headers;
  // Also accept the weak form of the ETag, because a compressing proxy converts strong ETags to weak ones.
  const isKnown = etag !== undefined && request.headers['if-none-match']?.includes(etag) === true;
  const length = isKnown ? {} : { 'content-length': Buffer.byteLength(reply.body) };
  response.writeHead(isKnown ? 304 : reply.status, { ...HEADERS, ...reply.headers, ...length });
  response.end(isKnown ? undefined : reply.body);
}
