// A voice session whose cost cannot be read. It is one call from open to close, and its messages pass as they are.

import { NO_BYTES } from '../../http1/body-piece.ts';
import type { ProxiedSocket, Session } from '../proxied-socket.ts';
import type { Message } from '../server-frames.ts';
import type { SocketCall } from '../socket-call.ts';
import { RealtimeCall } from './realtime-call.ts';
import { closeDenied, closeIfForbidden, toolDenialOf } from './voice-denials.ts';

export class UnreadSession implements Session {
  readonly #socket: ProxiedSocket;
  readonly #unread: RealtimeCall;
  readonly #call: SocketCall;

  /** No message passes until the call is allowed. */
  constructor(socket: ProxiedSocket) {
    const peers = [socket.agent, socket.upstream];
    this.#socket = socket;
    this.#unread = new RealtimeCall(socket, {});
    this.#call = socket.createCall({
      send: () => {
        for (const peer of peers) peer.release(this);
      },
      deliver: () => undefined,
      deny: (denial) => closeDenied(socket, denial),
      ended: () => undefined,
    });
    for (const peer of peers) peer.hold(this);
    this.#call.start(undefined, this.#unread.body);
  }

  fromAgent(message: Message): void {
    this.#socket.toUpstream(message);
  }

  fromUpstream(message: Message): void {
    const socket = this.#socket;
    const toolDenial = toolDenialOf(socket.context);
    if (toolDenial === undefined) socket.toAgent(message);
    else closeDenied(socket, socket.record(toolDenial));
  }

  tick(): void {
    closeIfForbidden(this.#socket, this.#unread);
  }

  closed(): void {
    this.#call.receive(NO_BYTES, true);
  }
}
