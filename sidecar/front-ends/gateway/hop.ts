// The protocol between a gateway and those who forward requests to it: a relay, or another replica.
//
// A request is executed at most once. The sender sends the headers with `Expect: 100-continue`, and the gateway executes
// nothing before the body begins. The sender may therefore safely resend a request if it failed before the 100 response,
// or if the response has RESEND_HEADER. See design/adr/0067-one-server-for-a-team.md.

import type { ConnectionOptions } from 'node:tls';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { MAX_HEAD_BYTES } from '../../../lib/runtime/head-size.ts';
import type { HttpResponse } from '../../protocol/protocol.ts';
import { BUILT_IN_PROVIDERS } from '../../protocol/providers.ts';
import { sendResponse } from '../../protocol/response/send-response.ts';
import { ConnectionPool } from '../../transport/http1/connection-pool.ts';
import type { Dispatcher, OutgoingRequest } from '../../transport/http1/dispatcher.ts';
import type { RequestHead, ResponseHead } from '../../transport/http1/head.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { TransferError } from '../../transport/http1/transfer-error.ts';
import { toRelayDenial } from '../http/denial-format.ts';

/** Carries the caller's token from the relay to the gateway. */
export const TOKEN_HEADER = 'flyball-user-token';

/** The form of that token: a JSON Web Token. */
export const JWT = /^[\w-]+\.[\w-]+\.[\w-]+$/;

/** Marks a request that originally had no body. The sender adds an empty one, because the gateway waits for a body. */
export const NO_BODY_HEADER = 'flyball-no-body';

/** Has a digest of each unusual header that the agent sent to the relay, which tells them from those that an ingress adds later. */
export const AGENT_HEADERS = 'flyball-agent-headers';

/** The Host header that the agent sent to the relay. The request's own Host header names the gateway. */
export const RELAY_HOST_HEADER = 'flyball-relay-host';

/** A response header that guarantees that the request was not executed. */
export const RESEND_HEADER = 'flyball-resend';

/** The header size limit, plus room for the caller's token and Flyball's headers. */
export const MAX_HOP_HEAD_BYTES = MAX_HEAD_BYTES + 16 * 1_024;

const CONNECT_MS = 10_000;

const SERVICES = new Map(BUILT_IN_PROVIDERS.map((service) => [service.name, { service }]));

/** Opens a pool of connections to a gateway. */
export function connectToGateway(url: URL, tls: ConnectionOptions): Dispatcher {
  const maxAgeMs = Number.POSITIVE_INFINITY;
  return new ConnectionPool(url, {
    connectMs: CONNECT_MS,
    maxAgeMs,
    maxHeadBytes: MAX_HOP_HEAD_BYTES,
    ca: undefined,
    tls,
  });
}

/** The fields of a request that a gateway may hold for any time. */
export const TO_GATEWAY = {
  headMs: Number.POSITIVE_INFINITY,
  idleTimeoutMs: Number.POSITIVE_INFINITY,
  isToGateway: true,
} as const;

/** A response that has been read whole. */
export type Reply = ResponseHead & { readonly body: Buffer };

/** Sends a request and reads its response. Rejects if that fails, takes longer than `timeoutMs`, or exceeds `maxBytes`. */
export function fetchReply(
  dispatcher: Dispatcher,
  request: Omit<OutgoingRequest, keyof typeof TO_GATEWAY>,
  {
    clock,
    timeoutMs,
    maxBytes,
  }: { readonly clock: Clock; readonly timeoutMs: number; readonly maxBytes: number },
): Promise<Reply> {
  const { promise, resolve, reject } = Promise.withResolvers<Reply>();
  const pieces: Buffer[] = [];
  let head: ResponseHead = { status: 0, reason: '', fields: [] };
  let bytes = 0;
  const timer = clock.after(timeoutMs, () => reject(new TransferError('RESPONSE_TIMEOUT')));
  const transfer = dispatcher.dispatch(
    { ...request, ...TO_GATEWAY },
    {
      onSent: () => undefined,
      onHead: (received) => {
        head = received;
      },
      onData: (data) => {
        bytes += data.length;
        if (bytes > maxBytes) reject(new TransferError('MALFORMED_RESPONSE'));
        else pieces.push(data);
      },
      onEnd: (data) => resolve({ ...head, body: Buffer.concat([...pieces, data]) }),
      onError: reject,
    },
  );
  return promise.finally(() => {
    timer.cancel();
    transfer.abort();
  });
}

/** Whether the request opens a WebSocket. Other upgrades, such as h2c, may be ignored (RFC 9110, 7.8). */
export function opensSocket({ method, upgrade, framing }: RequestHead): boolean {
  return method === 'GET' && framing === 0 && upgrade?.toLowerCase() === 'websocket';
}

/** Renders a denial in the error format of the API that was called. It has no decision id, because it is not recorded. */
export function toHopDenial(request: RequestHead | undefined, denial: Denial): HttpResponse {
  return toRelayDenial(SERVICES, request?.method ?? '', request?.target ?? '', denial);
}

/** Sends a denial that no sidecar has decided. */
export function denyHop(
  { request, response }: Messages,
  denial: Denial,
  more: HttpResponse['headers'] = [],
): void {
  const rendered = toHopDenial(request, denial);
  sendResponse(response, { ...rendered, headers: [...rendered.headers, ...more] });
}
