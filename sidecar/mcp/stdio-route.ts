// The routes for `flyball mcp`, which wraps a stdio server and submits its messages here for a decision. The messages
// are handled like MCP over HTTP, with a stub upstream in place of the server.
//
// - POST /v1/mcp/NAME/request accepts a client message. 202 allows it, and its calls run until the wrapper closes the
//   response. Any other response is the reply for the client.
// - POST /v1/mcp/NAME/response accepts a server message, and returns the version to send to the client.
//   It also accepts the reports of stdio/denial-report.ts.
// - POST /v1/mcp/NAME/response/ID accepts the errors of calls that did not run or failed, and uses them to end the 202
//   response that has this `reservation-id`.
//   It also accepts the messages of stdio/cancellation.ts.

import { NAME } from '../../lib/runtime/name-parsers.ts';
import type { RecordCapacityDenial } from '../call/capacity-denials.ts';
import { NO_BYTES } from '../transport/http1/body-piece.ts';
import type { Dispatcher, ResponseHandler } from '../transport/http1/dispatcher.ts';
import { NO_FIELDS } from '../transport/http1/fields.ts';
import { createStandIn, STAND_IN, toStandInTarget } from '../upstream/stand-in.ts';
import type { OwnTarget, UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { CANCELLED, CANCELLED_EVENT } from './stdio/cancellation.ts';
import { readDenialReport } from './stdio/denial-report.ts';

const ROUTE = /^\/v1\/mcp\/([^/]+)\/(request|response)(?:\/([\w-]+))?$/;

/** The open 202 responses. Their ids are random, so only the wrapper that opened one can end it. */
const OPEN = new Map<string, ResponseHandler>();

function keepOpen(): Dispatcher {
  const id = crypto.randomUUID();
  const open = (handler: ResponseHandler): void => {
    OPEN.set(id, handler);
    const fields = ['content-type', 'text/event-stream', 'reservation-id', id];
    handler.onHead({ status: 202, reason: 'Accepted', fields });
  };
  return createStandIn(open, () => OPEN.delete(id));
}

/**
 * Returns a stub upstream that echoes the message. It also ends the open 202 response with this id, if there is one,
 * or marks it as cancelled. A report of denials is recorded.
 */
function echo(id: string, recordDenial: RecordCapacityDenial): Dispatcher {
  return createStandIn((handler, body) => {
    const isRead = Buffer.isBuffer(body);
    const message = isRead ? body : NO_BYTES;
    const denied = readDenialReport(message);
    if (denied !== undefined) recordDenial('TOO_MANY_CALLS', denied);
    const open = OPEN.get(id);
    if (message.equals(CANCELLED)) open?.onData(Buffer.from(CANCELLED_EVENT));
    else {
      OPEN.delete(id);
      open?.onEnd(message, NO_FIELDS);
    }
    handler.onHead({ status: isRead ? 200 : 413, reason: '', fields: ['content-type', 'application/json'] });
    handler.onEnd(message, NO_FIELDS);
  });
}

/** The target and upstream of a request to one of these routes; undefined for any other request. */
export function stdioRouteOf(
  method: string,
  target: OwnTarget,
  recordDenial: RecordCapacityDenial,
): { readonly target: UpstreamTarget; readonly upstream: Upstream } | undefined {
  if (method !== 'POST') return undefined;
  const [, name = '', side, id = ''] = ROUTE.exec(target.path) ?? [];
  if (!NAME.test(name)) return undefined;
  return {
    target: toStandInTarget(target, name),
    upstream: {
      ...STAND_IN,
      isStdio: true,
      name,
      description: 'mcp',
      dispatcher: side === 'request' ? keepOpen() : echo(id, recordDenial),
    },
  };
}
