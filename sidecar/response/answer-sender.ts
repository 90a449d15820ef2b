// Sends an answer of ours.

import type { ResponseWriter, WholeResponse } from '../http1/request-handler.ts';
import type { Answer } from '../protocol/protocol.ts';

/** Sends a complete answer. */
export function sendAnswer(response: ResponseWriter, answer: Answer): void {
  const { status, fields, body } = toWholeResponse(answer);
  response.begin(status, fields);
  response.end(body);
}

/** JSON that is not to be cached. */
export function toJsonAnswer(status: number, body: unknown, more: Answer['headers'] = []): Answer {
  const headers = [['content-type', 'application/json'], ['cache-control', 'no-store'], ...more] as const;
  return { status, headers, body: `${JSON.stringify(body)}\n` };
}

/** The answer in bytes, with its length. */
export function toWholeResponse({ status, headers, body: text }: Answer): WholeResponse {
  const body = Buffer.from(text);
  return { status, fields: [...headers.flat(), 'content-length', String(body.length)], body };
}
