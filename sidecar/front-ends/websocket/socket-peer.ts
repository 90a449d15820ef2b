// One end of a proxied WebSocket: the agent or the upstream. The ws package reads all frames. It also writes all
// frames, except for short messages to an agent.

import type { Duplex } from 'node:stream';
import { WebSocket } from 'ws';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { MAX_BATCH_BYTES, MAX_HEAD_BYTES, type Message, toServerFrames } from './server-frames.ts';

/** The sidecar keeps reading up to this many bytes from a paused peer, so that it notices pings and close frames. */
const READ_AHEAD_BYTES = 256 * 1_024;
/** Memory overhead per queued message. It bounds the number of empty messages. */
const MESSAGE_OVERHEAD_BYTES = 256;
/**
 * How long a peer has to acknowledge a close. The first timeout is the normal one, and the second applies if the peer
 * still has unread data.
 */
const CLOSING_MS = 2_000;
const SLOW_CLOSING_MS = 60_000;

/** Close codes (RFC 6455, 7.4.1). */
export const CLOSE = {
  goingAway: 1001,
  noCode: 1005,
  broken: 1006,
  policy: 1008,
  tooLarge: 1009,
  failed: 1011,
  tryLater: 1013,
} as const;

type Role = 'agent' | 'upstream';

interface PeerListener {
  onMessage(message: Message): void;
  /** Called when `isBehind` becomes false. */
  onDrain(): void;
  /** Called once, as the final callback. */
  onClose(code: number, reason: Buffer): void;
}

/** The internal ws API for adopting a connection. The public API performs the handshake through node:http. */
type AdoptingWebSocket = WebSocket & {
  _isServer: boolean;
  setSocket(stream: Duplex, head: Buffer, options: object): void;
};
const UnconnectedWebSocket = WebSocket as unknown as new (
  url: null,
  protocols: undefined,
  options: object,
) => AdoptingWebSocket;

export class SocketPeer {
  readonly #role: Role;
  readonly #stream: Duplex;
  readonly #socket: WebSocket;
  readonly #listener: PeerListener;
  readonly #pausedBy = new Set<unknown>();
  #waiting: Message[] = [];
  #waitingBytes = 0;
  /** Pending short messages for the agent. Messages from one read are batched into one write. */
  #unsent: Message[] = [];
  #unsentBytes = 0;
  #closing: NodeJS.Timeout | undefined;
  /** Reports that the upstream closed, after its queued messages are delivered. */
  #reportClose: (() => void) | undefined;

  /**
   * `stream` must have finished its handshake, without extensions. A message larger than `maxBytes` closes the socket
   * with code 1009.
   */
  constructor(role: Role, stream: Duplex, maxBytes: number, listener: PeerListener) {
    const options = {
      autoPong: true,
      maxPendingAutoPongs: 60,
      closeTimeout: SLOW_CLOSING_MS,
      allowSynchronousEvents: true,
      maxPayload: maxBytes,
      maxFragments: 16 * 1_024,
      maxBufferedChunks: 256 * 1_024,
    };
    const socket = new UnconnectedWebSocket(null, undefined, options);
    socket._isServer = role === 'agent';
    socket.setSocket(stream, NO_BYTES, options);
    socket.on('message', (data: Buffer, isBinary) => this.#receive({ data, isBinary }));
    // After a protocol error ws closes the connection with the proper code, but without a reason.
    const close = socket.close.bind(socket);
    const tooLarge = `A message is larger than ${maxBytes} bytes: send less, or raise --max-body.`;
    socket.close = (code, reason) => {
      if (socket.readyState === WebSocket.CLOSED) return;
      this.#flush();
      close(code, reason ?? (code === CLOSE.tooLarge ? tooLarge : undefined));
      this.#closing ??= setInterval(
        () => stream.writableLength === 0 && socket.terminate(),
        CLOSING_MS,
      ).unref();
    };
    socket.on('error', () => undefined);
    socket.on('close', (code, reason) => {
      clearInterval(this.#closing);
      if (role === 'agent') this.#waiting = [];
      this.#reportClose = () => listener.onClose(code, reason);
      this.#deliver();
    });
    stream.on('drain', () => listener.onDrain());
    this.#role = role;
    this.#stream = stream;
    this.#socket = socket;
    this.#listener = listener;
  }

  get isOpen(): boolean {
    return this.#socket.readyState === WebSocket.OPEN;
  }

  /** Whether the peer is reading more slowly than messages are sent to it. */
  get isBehind(): boolean {
    return this.#stream.writableNeedDrain;
  }

  /** Sends a message. Does nothing once the peer is closing. */
  send(message: Message): void {
    const bytes = MAX_HEAD_BYTES + message.data.length;
    if (this.#unsentBytes + bytes > MAX_BATCH_BYTES) this.#flush();
    if (this.#role === 'agent' && bytes <= MAX_BATCH_BYTES) {
      if (this.#unsent.push(message) === 1) queueMicrotask(() => this.#flush());
      this.#unsentBytes += bytes;
    } else if (this.isOpen) this.#socket.send(message.data, { binary: message.isBinary });
  }

  /** Pauses message delivery until every holder has called `resumeDelivery`. */
  pauseDelivery(holder: unknown): void {
    this.#pausedBy.add(holder);
  }

  resumeDelivery(holder: unknown): void {
    // Deliver in a microtask, because the holder may be in the middle of a call.
    if (this.#pausedBy.delete(holder)) queueMicrotask(() => this.#deliver());
  }

  /**
   * Closes the socket and drops any queued messages. `code` is either chosen by the sidecar or received from the other
   * peer.
   */
  close(code: number, reason: Buffer | string): void {
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#socket.removeAllListeners('message').resume();
    if (code === CLOSE.noCode) this.#socket.close();
    else this.#socket.close(code === CLOSE.broken ? CLOSE.failed : code, reason);
    queueMicrotask(() => this.#deliver());
  }

  #flush(): void {
    const messages = this.#unsent;
    if (messages.length === 0) return;
    this.#unsent = [];
    this.#unsentBytes = 0;
    if (this.isOpen) this.#stream.write(toServerFrames(messages), 'latin1');
  }

  #receive(message: Message): void {
    if (this.#pausedBy.size === 0 && this.#waiting.length === 0) {
      this.#listener.onMessage(message);
      return;
    }
    this.#waiting.push(message);
    this.#waitingBytes += message.data.length + MESSAGE_OVERHEAD_BYTES;
    if (this.#waitingBytes > READ_AHEAD_BYTES) this.#socket.pause();
  }

  #deliver(): void {
    while (this.#pausedBy.size === 0) {
      const message = this.#waiting.shift();
      if (message === undefined) break;
      this.#waitingBytes -= message.data.length + MESSAGE_OVERHEAD_BYTES;
      this.#listener.onMessage(message);
    }
    if (this.#waiting.length > 0) return;
    if (this.#socket.isPaused) this.#socket.resume();
    const report = this.#reportClose;
    this.#reportClose = undefined;
    report?.();
  }
}
