// Sends the responses that the sidecar writes itself.

import type { ResponseWriter, WholeResponse } from '../../transport/http1/request-handler.ts';
import type { HttpResponse } from '../protocol.ts';

/** Sends a complete response. */
export function sendResponse(response: ResponseWriter, httpResponse: HttpResponse): void {
  const { status, fields, body } = toWholeResponse(httpResponse);
  response.begin(status, fields);
  response.end(body);
}

/** Creates a JSON response that must not be cached. */
export function toJsonResponse(
  status: number,
  body: unknown,
  more: HttpResponse['headers'] = [],
): HttpResponse {
  const headers = [['content-type', 'application/json'], ['cache-control', 'no-store'], ...more] as const;
  return { status, headers, body: `${JSON.stringify(body)}\n` };
}

/** Encodes the response and adds its content-length. */
export function toWholeResponse({ status, headers, body: text }: HttpResponse): WholeResponse {
  const body = Buffer.from(text);
  return { status, fields: [...headers.flat(), 'content-length', String(body.length)], body };
}
