// Passes a request on to a captured host, and its response back. It is no call: nothing is decided, counted or read.

import { pipeline } from 'node:stream';
import { DEFAULT_IDLE_TIMEOUT_MS } from '../http-proxy/caller.ts';
import type { ForwardPort } from '../http-proxy/forward-front-end.ts';
import { readAnswerHeaders, readRequestHeaders } from '../http-proxy/header-pass.ts';
import { NO_BYTES } from '../http1/body-piece.ts';
import type { OutgoingRequest, ResponseHandler } from '../http1/dispatcher.ts';
import type { Messages } from '../http1/request-handler.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { upstreamFailed } from '../upstream/upstream-error.ts';

/** Also passes a WebSocket on. If the host cannot be reached, the client gets the same answer as for a call. */
export function passOn(messages: Messages, { dispatcher, timeouts }: Upstream, port: ForwardPort): void {
  const { request, body, response, switchProtocols } = messages;
  const { headerRoles, userTokens } = port.context;
  const isSocket = switchProtocols !== undefined && request.upgrade?.toLowerCase() === 'websocket';
  const outgoing: OutgoingRequest = {
    method: request.method,
    target: request.target,
    fields: readRequestHeaders(request.fields, headerRoles, userTokens.header).forwarded,
    body: request.framing === 0 ? NO_BYTES : body,
    headMs: timeouts.headersMs ?? DEFAULT_IDLE_TIMEOUT_MS,
    idleTimeoutMs: timeouts.bodyMs ?? DEFAULT_IDLE_TIMEOUT_MS,
    ...(isSocket && { upgrade: 'websocket' }),
  };
  let wasSent = false;
  const handler: ResponseHandler = {
    onSent: () => {
      wasSent = true;
    },
    onHead: ({ status, fields }) => {
      if (status < 200) return;
      const { forwarded, contentLength } = readAnswerHeaders(fields);
      response.begin(
        status,
        contentLength === undefined ? forwarded : [...forwarded, 'content-length', contentLength],
      );
      response.flushHead();
    },
    onData: (data) => {
      response.write(data);
      if (response.isBehind) transfer.pause();
    },
    onEnd: (data, trailers) => response.end(data, trailers),
    onError: (error) =>
      response.hasBegun ? response.destroy() : port.deny(messages, upstreamFailed(error, wasSent)),
    onSwitched: ({ fields, stream }) => {
      const near = switchProtocols?.(fields);
      if (near === undefined) stream.destroy();
      else pipeline(near, stream, near, () => undefined);
    },
  };
  const transfer = dispatcher.dispatch(outgoing, handler);
  response.on('drain', () => transfer.resume());
  response.on('close', () => transfer.abort());
}
