// An open WebSocket: the connections to the agent and to the upstream, the backpressure between them, and teardown.

import type { Duplex } from 'node:stream';
import type { Call } from '../../../core/call/call.ts';
import { subjectOf } from '../../../core/call/subject.ts';
import { denyAtCapacity } from '../../../core/denial/capacity.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { randomJitter } from '../../call/denials.ts';
import { deny } from '../../call/deny.ts';
import type { HttpResponse } from '../../protocol/protocol.ts';
import type { PlanReading } from '../../protocol/subscriptions/readings.ts';
import type { Switched } from '../../transport/http1/dispatcher.ts';
import { READ_AHEAD_BYTES } from '../../transport/http1/incoming-body.ts';
import type { Claim } from '../http/body-memory.ts';
import type { ProxiedRequest } from '../http/proxied-request.ts';
import type { ProxyContext } from '../http/proxy-context.ts';
import type { SocketRequest, StartExchange } from '../http/socket-front-end.ts';
import type { Message } from './server-frames.ts';
import { type CallSocket, SocketCall, type SocketCallListener } from './socket-call.ts';
import { CLOSE, SocketPeer } from './socket-peer.ts';

/**
 * Upstream events up to this size are allowed regardless of `--max-body`, because that flag does not limit HTTP
 * responses either.
 */
const MIN_EVENT_BYTES = 128 * 2 ** 20;

const BROKE_OFF =
  'The connection to the upstream was lost: open a new socket. A call that was in progress may have been executed.';
const TIMED_OUT = 'The upstream did not respond in time: open a new socket. The call may have been executed.';
const ABORTED = 'The socket was closed because a running call had to be aborted: open a new one.';
const NO_MEMORY = 'TOO_MUCH_HELD: the sidecar has no memory for this message.';

/** The state established by a socket's handshake. */
export type Handshake = {
  readonly context: ProxyContext;
  readonly start: StartExchange;
  readonly request: SocketRequest;
  readonly caller: ProxiedRequest;
};

/** Reads the messages of one kind of socket, and converts them to calls. */
export interface Session {
  /** The total size of queued messages. The session calls `countMessages` when it changes. */
  readonly waitingBytes?: number;
  fromAgent(message: Message): void;
  /** Called instead of `fromAgent` if the socket's filter denies the message. */
  deny(message: Message, response: HttpResponse): void;
  fromUpstream(message: Message): void;
  /** Called every second. */
  tick?(): void;
  /** Called when either side has closed, before the open calls are ended. It may be called again. */
  closed?(): void;
}

type Closing = { readonly code: number; readonly reason: Buffer | string };

export class ProxiedSocket implements CallSocket {
  readonly context: ProxyContext;
  readonly start: StartExchange;
  readonly request: SocketRequest;
  readonly caller: ProxiedRequest;
  readonly agent: SocketPeer;
  readonly upstream: SocketPeer;
  readonly session: Session;
  /**
   * Returns the caller to whom this socket's memory usage is attributed. That covers its messages and conversations.
   */
  readonly subject = () => subjectOf(this.caller.identify());
  /**
   * This is an array because a Set would retain finished calls. After a resize, a Set's old hash tables stay in V8's
   * old generation.
   */
  #calls: readonly SocketCall[] = [];
  /** Set if the socket should close as soon as it has no open call. */
  #closing: Closing | undefined;
  /** Bytes received from the agent since its last complete message. */
  #arrivedBytes = 0;
  #claim: Claim | undefined;

  constructor(
    { context, start, request, caller }: Handshake,
    agent: Duplex,
    { stream, mask }: Switched,
    openSession: (socket: ProxiedSocket) => Session,
  ) {
    this.context = context;
    this.start = start;
    this.request = request;
    this.caller = caller;
    this.agent = new SocketPeer('agent', agent, context.maxBodyBytes, {
      onMessage: (message) => {
        this.#arrivedBytes = 0;
        this.countMessages();
        this.#fromAgent(message);
      },
      onDrain: () => {
        this.upstream.resumeDelivery(this.agent);
        this.agent.resumeDelivery(this.agent);
      },
      onClose: (code, reason) =>
        this.#agentClosed({ code: code === CLOSE.broken ? CLOSE.goingAway : code, reason }),
    });
    this.upstream = new SocketPeer('upstream', stream, Math.max(context.maxBodyBytes, MIN_EVENT_BYTES), {
      onMessage: (message) =>
        this.session.fromUpstream(mask === undefined ? message : { ...message, data: mask(message.data) }),
      onDrain: () => this.agent.resumeDelivery(this.upstream),
      onClose: (code, reason) =>
        this.#upstreamClosed({ code, reason: code === CLOSE.broken ? BROKE_OFF : reason }),
    });
    this.session = openSession(this);
    agent.prependListener('data', ({ length }: Buffer) => {
      this.#arrivedBytes += length;
      this.countMessages();
    });
  }

  /**
   * Accounts for the memory of agent messages that have not become calls yet. This memory cannot be reserved in
   * advance, so the messages can be evicted like held calls.
   */
  countMessages(): void {
    const { bodyMemory } = this.context;
    const bytes = this.agent.isOpen ? this.#arrivedBytes + (this.session.waitingBytes ?? 0) : 0;
    bodyMemory.release(this.#claim);
    this.#claim = undefined;
    if (bytes <= READ_AHEAD_BYTES) return;
    const evicted = (): void => {
      const denial = denyAtCapacity('TOO_MUCH_HELD', randomJitter(), NO_MEMORY);
      this.record(denial);
      this.close(CLOSE.tryLater, toMessage(denial));
    };
    const claimant = { subject: this.subject, evicted };
    this.#claim = bodyMemory.count(claimant, 'held', bytes);
  }

  /** Whether the socket is closing, so that no new call may start. */
  get isClosing(): boolean {
    return this.#closing !== undefined;
  }

  /** Later messages wait for the filter, to preserve their order. */
  #fromAgent(message: Message): void {
    const filtered = this.request.filter?.fromAgent(message.data);
    if (filtered === undefined) {
      this.session.fromAgent(message);
      return;
    }
    this.agent.pauseDelivery(filtered);
    void filtered.then((result) => {
      this.agent.resumeDelivery(filtered);
      // Nothing would end a call that starts after the agent's side has closed.
      if (this.isClosing && !this.agent.isOpen) return;
      if (Buffer.isBuffer(result)) this.session.fromAgent({ ...message, data: result });
      else this.session.deny(message, this.record(result));
    });
  }

  toAgent(message: Message): void {
    const { filter } = this.request;
    this.agent.send(filter === undefined ? message : { ...message, data: filter.toAgent(message.data) });
    if (this.agent.isBehind) this.upstream.pauseDelivery(this.agent);
  }

  /**
   * Sends the agent an event that the sidecar generated. If the agent does not read these events, the sidecar stops
   * reading from the agent.
   */
  reply(event: Buffer): void {
    this.toAgent({ data: event, isBinary: false });
    if (this.agent.isBehind) this.agent.pauseDelivery(this.agent);
  }

  toUpstream(message: Message): void {
    this.upstream.send(message);
    if (this.upstream.isBehind) this.agent.pauseDelivery(this.upstream);
  }

  /**
   * Creates a call on this socket. The call ends when the socket closes, if not earlier. Aborting the call closes the
   * socket.
   */
  createCall(listener: Omit<SocketCallListener, 'breakOff'>): SocketCall {
    const call: SocketCall = new SocketCall(this, {
      send: listener.send,
      deliver: listener.deliver,
      deny: listener.deny,
      breakOff: () =>
        this.close(
          this.#closing?.code ?? CLOSE.failed,
          this.#closing?.reason ?? (call.hasTimedOut ? TIMED_OUT : ABORTED),
        ),
      ended: () => {
        this.#calls = this.#calls.filter((open) => open !== call);
        listener.ended();
        this.#closeIfDue();
      },
    });
    this.#calls = [...this.#calls, call];
    return call;
  }

  /**
   * Records and renders a denial that is not tied to an existing call. `next` is the upcoming call that the denial
   * would apply to, if known.
   */
  record(denial: Denial, next?: Call): HttpResponse {
    const call = next ?? this.caller.identify();
    return this.caller.toDenialResponse(deny(this.context, { call, denial }));
  }

  /** Closes the socket when its open calls have ended. */
  drain(): void {
    this.#closing ??= { code: CLOSE.goingAway, reason: 'The sidecar is stopping.' };
    this.#closeIfDue();
  }

  /** Closes both sides now. Open calls are settled with what they have used. */
  close(code: number, reason: Buffer | string): void {
    this.#closing = { code, reason };
    this.session.closed?.();
    this.upstream.close(code, reason);
    this.agent.close(code, reason);
    this.countMessages();
    for (const call of this.#calls) {
      call.agentClosed();
      // The call learns of the close in a microtask, and may then start to wait for its usage.
      queueMicrotask(() => call.upstreamClosed());
    }
  }

  /**
   * Handles the agent's close. The upstream stays open while all running calls wait for their usage. Any other running
   * call is aborted, which closes it.
   */
  #agentClosed(closing: Closing): void {
    this.#closing = closing;
    this.session.closed?.();
    this.countMessages();
    this.upstream.resumeDelivery(this.agent);
    for (const call of this.#calls) call.agentClosed();
    this.#closeIfDue();
  }

  /** Handles the upstream's close. A complete response may still be waiting for a decision on its tool calls. */
  #upstreamClosed(closing: Closing): void {
    this.#closing = closing;
    this.session.closed?.();
    for (const call of this.#calls) call.upstreamClosed();
    this.#closeIfDue();
  }

  #closeIfDue(): void {
    if (
      this.#closing !== undefined &&
      this.#calls.length === 0 &&
      (this.agent.isOpen || this.upstream.isOpen)
    )
      this.close(this.#closing.code, this.#closing.reason);
  }
}

/** Records a reading of the subscription plan that a socket uses. See `PlanWatch.recordFromSocket`. */
export function recordPlan(
  { context, caller }: Pick<Handshake, 'context' | 'caller'>,
  reading: PlanReading | undefined,
  sentMs: number,
): void {
  context.plans?.recordFromSocket({ call: caller.identify(), sender: caller }, reading, sentMs);
}
