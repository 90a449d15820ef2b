// The routes for `flyball mcp`, which wraps a stdio server and has its messages decided here. The messages are handled
// like MCP over HTTP, with a stand-in upstream for the server.
//
// - POST /v1/mcp/NAME/request takes a client message. 202 allows it, and its calls run until the wrapper closes the
//   response. Any other response is the reply for the client.
// - POST /v1/mcp/NAME/response takes a server message, and returns it as the client should get it.

import { NAME } from '../../runtime/name-parsers.ts';
import { A2aEndpoints } from '../a2a/endpoints.ts';
import { NO_BYTES } from '../http1/body-piece.ts';
import type { Dispatcher, OutgoingRequest, ResponseHandler } from '../http1/dispatcher.ts';
import { NO_FIELDS } from '../http1/fields.ts';
import { IncomingBody } from '../http1/incoming-body.ts';
import { OTHER_SERVICE } from '../protocol/providers.ts';
import type { RequestTarget, UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { McpEndpoints } from './endpoints.ts';

const ROUTE = /^\/v1\/mcp\/([^/]+)\/(request|response)$/;

/** An upstream that exists only in the sidecar. */
export const STAND_IN: Omit<Upstream, 'name' | 'dispatcher'> = {
  service: OTHER_SERVICE,
  origin: '',
  path: '/',
  paths: { base: '', root: '', origin: '' },
  timeouts: { headersMs: undefined, bodyMs: undefined },
  isRegional: false,
  isStdio: true,
  a2aEndpoints: new A2aEndpoints(''),
  mcpEndpoints: new McpEndpoints('mcp'),
};

const KEEP_OPEN = createDispatcher((body, handler) => {
  // Keep reading the body. Otherwise a disconnect could go unnoticed.
  if (body instanceof IncomingBody) body.watch(() => body.take());
  handler.onHead({ status: 202, reason: 'Accepted', fields: ['content-type', 'text/event-stream'] });
});

const ECHO = createDispatcher((body, handler) => {
  const isRead = Buffer.isBuffer(body);
  handler.onHead({ status: isRead ? 200 : 413, reason: '', fields: ['content-type', 'application/json'] });
  handler.onEnd(isRead ? body : NO_BYTES, NO_FIELDS);
});

/** The target and upstream of a request to one of these routes; undefined for any other request. */
export function stdioRouteOf(
  method: string,
  target: RequestTarget,
): { readonly target: UpstreamTarget; readonly upstream: Upstream } | undefined {
  if (target.kind !== 'own' || method !== 'POST') return undefined;
  const [, name = '', side] = ROUTE.exec(target.path) ?? [];
  if (!NAME.test(name)) return undefined;
  const { agent, run } = target;
  return {
    target: {
      kind: 'upstream',
      agent,
      run,
      upstream: name,
      address: name,
      path: '/',
      below: 'base',
      pathAndQuery: '/',
    },
    upstream: { ...STAND_IN, name, dispatcher: side === 'request' ? KEEP_OPEN : ECHO },
  };
}

function createDispatcher(
  answer: (body: OutgoingRequest['body'], handler: ResponseHandler) => void,
): Dispatcher {
  const nothing = (): void => undefined;
  return {
    dispatch: ({ body }, handler) => {
      const answering = setImmediate(() => {
        handler.onSent();
        answer(body, handler);
      });
      return { pause: nothing, resume: nothing, abort: () => clearImmediate(answering) };
    },
    destroy: () => Promise.resolve(),
  };
}
