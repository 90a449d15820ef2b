// What the headers of Streamable HTTP say. No decision to allow rests on them.

import { type Fields, fieldValue } from '../../http1/fields.ts';
import type { McpBody } from './message.ts';

const OWN_HEADERS = ['mcp-protocol-version', 'mcp-session-id', 'mcp-method'];

/** Whether a request has a header that only MCP knows. The first one of a session has none. */
export function hasMcpHeader(fields: Fields): boolean {
  return OWN_HEADERS.some((name) => fieldValue(fields, name) !== undefined);
}

/** Every MCP client says so, and some clients of other services. */
export function acceptsEvents(fields: Fields): boolean {
  return fieldValue(fields, 'accept')?.includes('text/event-stream') === true;
}

/** Whether it asks for the rest of a stream, which may bring the result of a call. */
export function resumesStream(fields: Fields): boolean {
  return fieldValue(fields, 'last-event-id') !== undefined;
}

/** Whether Mcp-Method or Mcp-Name names another method or tool than the body. A gateway behind us might go by them. */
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
