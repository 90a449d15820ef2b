import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { INTERNAL_ERROR } from '../../../../sidecar/protocol/http/json-rpc.ts';
import { isServerFailure } from '../../../../sidecar/steps/adaptive/rpc-failure.ts';
import { RpcFailureReader } from '../../../../sidecar/steps/adaptive/rpc-failure-reader.ts';
import { rpc, rpcError, rpcResult } from '../../mcp/sdks/messages.ts';

/** Lists the forms in which this text counts as a failure. */
function failingForms(text: string): string[] {
  const content = [{ type: 'text', text: `Error executing tool query: ${text}` }];
  const forms = {
    internal: { error: { code: INTERNAL_ERROR, message: text } },
    data: { error: { code: -32_000, message: 'Error', data: { details: text } } },
    isError: { result: { isError: true, content } },
    invalidParams: { error: { code: -32_602, message: text } },
    success: { result: { content } },
  };
  return Object.entries(forms).flatMap(([form, response]) => (isServerFailure(response) ? form : []));
}

it.each([
  'sorry, too many clients already',
  'too many connections for role "agent"',
  'remaining connection slots are reserved for non-replication superuser connections',
  'canceling statement due to statement timeout',
  'timeout exceeded when trying to connect',
  'connect ECONNREFUSED 127.0.0.1:5432',
  'The connection pool has been exhausted, either raise MaxPoolSize (currently 100) or Timeout',
  'Connection is not available, request timed out after 30000ms',
  "(1040, 'Too many connections')",
  'database is locked',
  'MCP server rate limit exceeded',
  "Client error '429 Too Many Requests' for url 'https://example.com/'",
  'Request failed with status code 503',
])('overload counts in any server error: %s', (text) => {
  expect(failingForms(text)).toEqual(['internal', 'data', 'isError']);
});

it.each([
  'syntax error at or near "selec"',
  'column "lock_timeout" does not exist',
  'invalid input syntax for type integer: "too many clients"',
  'no such column: overloaded',
  'cannot execute DELETE in a read-only transaction',
  'permission denied for table salaries',
  'aggregate functions are not allowed in WHERE',
  'Relation »kunden« existiert nicht',
  'subquery has too many columns',
  'Client was passed a null or undefined query',
  'Unknown tool: search',
  '1 validation error for queryArguments\nrequest_timeout\n  Field required',
  'Request failed with status code 404',
])("a caller's mistake never counts: %s", (text) => {
  expect(failingForms(text)).toEqual([]);
});

it.each(['', 'Internal error', 'division by zero'])(
  'other text counts only in an internal error: %j',
  (text) => {
    expect(failingForms(text)).toEqual(['internal']);
  },
);

describe('the reader of a response', () => {
  const FAILURE = rpcError(INTERNAL_ERROR);
  const EVENTS = ['content-type', 'text/event-stream'];
  const GZIP = ['content-encoding', 'gzip'];
  const LONG = rpc('notifications/message', { data: 'x'.repeat(20_000) });

  it.each([
    ['a batch', 1, [], `[${rpcResult({}, 2)},${FAILURE}]`],
    ['an error with an HTTP status as its code', 1, [], rpcError(429)],
    ['an event after a long one', 1, EVENTS, `data: ${LONG}\n\nid: 2\r\ndata: ${FAILURE}\r\n\r\n`],
    ['a compressed body', 1, GZIP, gzipSync(FAILURE)],
    ['a compressed stream', 1, [...EVENTS, ...GZIP], gzipSync(`data: ${FAILURE}\n\n`)],
    ['a corrupt compressed body', 0, GZIP, FAILURE],
    ['a result that quotes an error', 0, [], rpcResult(JSON.parse(FAILURE))],
    ['other JSON', 0, [], '[null,{"error":{"code":503}}]'],
    ['a body that is too long to buffer', 0, [], `[${FAILURE},${LONG}]`],
  ])('finds in %s %i failures', (_, expected, fields, body) => {
    let failures = 0;
    const reader = new RpcFailureReader(fields, () => void failures++);
    const bytes = Buffer.from(body);
    for (let at = 0; at < bytes.length; at += 7) reader.push(bytes.subarray(at, at + 7));
    reader.end();
    expect(failures).toBe(expected);
  });
});
