// What the response of an MCP server makes of a task. Only the message that answers the call is kept.

import { fieldValue } from '../../http1/fields.ts';
import type { WholeResponse } from '../../http1/request-handler.ts';
import { parseJson, readJson } from '../../protocol/http/json-body.ts';
import type { McpId } from '../../protocol/mcp/message.ts';
import { MessageStream } from '../../protocol/mcp/message-stream.ts';
import type { Outcome } from '../task-request.ts';
import { mapAt } from './exact-json.ts';

/** Never throws. */
export function toOutcome(id: McpId, { status, fields, body }: WholeResponse): Outcome {
  const isEvents = /^text\/event-stream/i.test(fieldValue(fields, 'content-type') ?? '');
  const kept = [
    'content-type',
    'application/json',
    'flyball-decision',
    fieldValue(fields, 'flyball-decision') ?? '',
  ];
  let outcome: Outcome | undefined;
  const read = (message: Buffer): Buffer => {
    outcome ??= ofMessage(id, { status, fields: kept, body: message });
    return message;
  };
  const messages = new MessageStream(isEvents ? 'events' : 'json', read, body.length);
  messages.push(body);
  messages.flush();
  if (outcome !== undefined) return outcome;
  if (status < 300) return { state: 'failed', executed: null, reason: 'UPSTREAM_BROKEN' };
  return { state: 'tool_failed', executed: null, response: { status, fields, body } };
}

function ofMessage(id: McpId, response: WholeResponse): Outcome | undefined {
  const message = mapAt(parseJson(response.body));
  const result = mapAt(message, 'result');
  if (message?.id !== id || (result ?? message.error) === undefined) return undefined;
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
