// Sends the responses that the sidecar writes itself.

import type { ResponseWriter, WholeResponse } from '../http1/request-handler.ts';
import type { Answer } from '../protocol/protocol.ts';

/** Sends a complete response. */
export function sendAnswer(response: ResponseWriter, answer: Answer): void {
  const { status, fields, body } = toWholeResponse(answer);
  response.begin(status, fields);
  response.end(body);
}

/** Creates a JSON response that must not be cached. */
export function toJsonAnswer(status: number, body: unknown, more: Answer['headers'] = []): Answer {
  const headers = [['content-type', 'application/json'], ['cache-control', 'no-store'], ...more] as const;
  return { status, headers, body: `${JSON.stringify(body)}\n` };
}

/** Encodes the response and adds its content-length. */
export function toWholeResponse({ status, headers, body: text }: Answer): WholeResponse {
  const body = Buffer.from(text);
  return { status, fields: [...headers.flat(), 'content-length', String(body.length)], body };
}
