// The interface between the HTTP port and the front end for WebSockets (../websocket/).

import type { Denial } from '../../../core/denial/denial.ts';
import type { SocketKind } from '../../protocol/socket-kind.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { ProxyContext } from './proxy-context.ts';

/** Checks and edits the events of a WebSocket, between the agent and the sidecar. */
export interface SocketEventFilter {
  /** Resolves to the event as the sidecar gets it, or to a denial. Never rejects. */
  fromAgent(event: Buffer): Promise<Buffer | Denial>;
  toAgent(event: Buffer): Buffer;
}

/** A request to open a WebSocket. */
export type SocketRequest = {
  readonly kind: SocketKind;
  readonly messages: Messages;
  readonly target: UpstreamTarget;
  readonly upstream: Upstream;
  readonly filter?: SocketEventFilter | undefined;
};

/** Starts an `Exchange`. The HTTP port tops it up, interrupts it and drains it like any other exchange. */
export type StartExchange = (messages: Messages, target: UpstreamTarget, upstream: Upstream) => unknown;

export interface SocketFrontEnd {
  /** Responds to the request, and serves the socket if it opens. */
  serve(request: SocketRequest): void;
  /** Called at shutdown. Closes each socket as soon as it has no open call. */
  drain(): void;
}

export type OpenSockets = (context: ProxyContext, start: StartExchange) => Promise<SocketFrontEnd>;
