// Derives a task's outcome from an MCP server's response. Only the message that answers the call is kept.

import { fieldValue } from '../http1/fields.ts';
import type { WholeResponse } from '../http1/request-handler.ts';
import { decodeAnswer, toCoding } from '../protocol/content-encoding.ts';
import { readJson } from '../protocol/http/json-body.ts';
import { MAX_RESULT_BYTES } from '../tasks/buffered-response.ts';
import { toNotTaken } from '../tasks/task-protocol.ts';
import type { TaskOutcome } from '../tasks/task-request.ts';
import { isEventStream, isResponseTo, readMessages } from './event-cursor.ts';
import { type JsonMap, mapAt } from './exact-json.ts';
import type { McpId } from './message.ts';

/** After these statuses a client renews its token, its scopes or its session, and sends the call again. */
const DENYING = [401, 403, 404];

/** Never throws. */
export function toOutcome(id: McpId, { status, fields, body }: WholeResponse): TaskOutcome {
  const kept = [
    'content-type',
    'application/json',
    'flyball-decision',
    fieldValue(fields, 'flyball-decision') ?? '',
  ];
  // Some gateways compress responses regardless of Accept-Encoding.
  const plain = decodeAnswer(toCoding(fieldValue(fields, 'content-encoding') ?? ''), body, MAX_RESULT_BYTES);
  let outcome: TaskOutcome | undefined;
  readMessages(isEventStream(fields) ? 'events' : 'json', plain ?? body, (message, bytes) => {
    if (isResponseTo(id, message)) outcome ??= ofMessage(message, { status, fields: kept, body: bytes });
  });
  if (outcome !== undefined) return outcome;
  if (status < 300) return { state: 'failed', executed: null, reason: 'UPSTREAM_BROKEN' };
  const response = { status, fields, body };
  return toNotTaken(response, DENYING) ?? { state: 'tool_failed', executed: null, response };
}

function ofMessage(message: JsonMap, response: WholeResponse): TaskOutcome {
  const result = mapAt(message, 'result');
  if (readJson(response.body) === undefined)
    return { state: 'failed', executed: true, reason: 'RESULT_TOO_LARGE' };
  // The client is to send the call again with that input, under the same idempotency key.
  if (result?.resultType === 'input_required')
    return { state: 'failed', executed: false, reason: 'INPUT_REQUIRED' };
  return {
    state: result === undefined || result.isError === true ? 'tool_failed' : 'succeeded',
    executed: true,
    response,
  };
}
