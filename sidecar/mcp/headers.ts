// Reads the headers of MCP's Streamable HTTP transport. The decision to allow a call never relies on them.

import { type Fields, fieldValue } from '../http1/fields.ts';
import type { McpBody } from './message.ts';

const OWN_HEADERS = ['mcp-protocol-version', 'mcp-session-id', 'mcp-method'];

/** Whether a request has a header that is specific to MCP. The first request of a session has none. */
export function hasMcpHeader(fields: Fields): boolean {
  return OWN_HEADERS.some((name) => fieldValue(fields, name) !== undefined);
}

/** Whether the request accepts an event stream. Every MCP client does, and so do some other clients. */
export function acceptsEvents(fields: Fields): boolean {
  return fieldValue(fields, 'accept')?.includes('text/event-stream') === true;
}

/** Whether the request resumes a stream, which may deliver the result of a call. */
export function resumesStream(fields: Fields): boolean {
  return fieldValue(fields, 'last-event-id') !== undefined;
}

/**
 * Whether Mcp-Method or Mcp-Name names another method or tool than the body. A gateway upstream might route by the
 * headers.
 */
export function contradictsBody(fields: Fields, { messages }: McpBody): boolean {
  const method = fieldValue(fields, 'mcp-method');
  const name = fieldValue(fields, 'mcp-name')?.replace(/^=\?base64\?(.*)\?=$/, (_, encoded: string) =>
    Buffer.from(encoded, 'base64').toString(),
  );
  return messages.some((message) => differs(method, message.method) || differs(name, message.tool));
}

function differs(inHeader: string | undefined, inBody: string | undefined): boolean {
  return inHeader !== undefined && inBody !== undefined && inHeader !== inBody;
}
