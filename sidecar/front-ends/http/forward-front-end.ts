// The interface between the HTTP port and the front ends for other hosts: ../forward-proxy/ and ../capture/.

import type { Denial } from '../../../core/denial/denial.ts';
import type { AgentRoster } from '../../identity/agent-roster.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { OwnTarget, UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { Exchange } from './exchange.ts';
import type { ProxyContext } from './proxy-context.ts';

/** A request in progress, which the HTTP port charges, interrupts and drains. */
export type TrackedRequest = Pick<
  Exchange,
  'place' | 'agent' | 'isHeld' | 'start' | 'reportProgress' | 'tick' | 'cancelIf' | 'interrupt' | 'stop'
> &
  Partial<Pick<Exchange, 'drain'>>;

/** The operations that the HTTP port provides to these front ends. */
export type ForwardPort = {
  readonly context: ProxyContext;
  readonly roster: AgentRoster;
  /** Serves the request as if it had been sent to a base URL. */
  serve(messages: Messages, target: UpstreamTarget, upstream: Upstream): void;
  /** In a joined run, sends an unread request through the joined sidecar, whose rules on hosts apply to it. */
  readonly relay: ((messages: Messages, upstream: Upstream) => void) | undefined;
  start(request: TrackedRequest): void;
  deny(messages: Messages, denial: Denial, agent?: string): void;
};

export interface ForwardFrontEnd {
  /** Responds to a request for another host. Returns false, and does nothing, if it is for the sidecar itself. */
  serve(messages: Messages, port: ForwardPort): boolean;
}

/** A call to a provider's host that is subject to the forward proxy's rules. */
export type ProxiedModelCall = {
  readonly messages: Messages;
  readonly target: UpstreamTarget;
  readonly upstream: Upstream;
  /** The host's name in the rules. */
  readonly hostName: string;
  /** Whether the call's tunnel was already counted, such as at the handshake of its WebSocket. */
  readonly isTunnelCounted?: boolean;
};

export interface ProxyFrontEnd extends ForwardFrontEnd {
  /** Calls `forward` once the rules on the call's host have allowed it. */
  admitAtHost(call: ProxiedModelCall, port: ForwardPort, forward: (messages: Messages) => void): void;
}

/** The path at which a joined run relays captured requests. The query is the original URL. */
export const CAPTURED_PATH = '/v1/captured';

export interface RelayFrontEnd {
  serve(messages: Messages, port: ForwardPort, target: OwnTarget): void;
  close(): Promise<void>;
}
