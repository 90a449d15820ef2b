// Chooses how a voice session is governed. If its URL names the model, each response is a call. Otherwise the entire
// session is a single call.

import type { Denial } from '../../../../core/denial/denial.ts';
import type { HttpResponse } from '../../../protocol/protocol.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import type { SocketRequest } from '../../http/socket-front-end.ts';
import type { Handshake, ProxiedSocket, Session } from '../proxied-socket.ts';
import type { Message } from '../server-frames.ts';
import type { SocketCall } from '../socket-call.ts';
import { RealtimeCall, UNREAD_SESSION } from './realtime-call.ts';
import { RealtimeSession } from './realtime-session.ts';
import {
  closeDenied,
  closeIfForbidden,
  closeIfNeeded,
  closeIfUnauthenticated,
  previewDenialOf,
} from './voice-denials.ts';

/** Returns a denial if the session's first call would be denied. */
export function voiceDenialOf(handshake: Handshake): Denial | undefined {
  return previewDenialOf(handshake, new RealtimeCall(handshake, { model: modelOf(handshake.request) }));
}

export function openVoiceSession(socket: ProxiedSocket): Session {
  const model = modelOf(socket.request);
  return model === undefined ? new UnreadSession(socket) : new RealtimeSession(socket, model);
}

/**
 * Returns the session's model. Returns undefined if the session only transcribes, or if it joins a call that carries
 * its audio over another transport.
 */
function modelOf({ kind, target: { pathAndQuery } }: SocketRequest): string | undefined {
  const query = new URLSearchParams(pathAndQuery.slice(pathAndQuery.indexOf('?') + 1));
  const [model, ...others] = new Set([...query.getAll('deployment'), ...query.getAll('model')]);
  const isPlain = kind === 'realtime' && others.length === 0 && !query.has('call_id') && !query.has('intent');
  return isPlain && model !== '' ? model : undefined;
}

/**
 * A voice session that cannot be metered. It counts as one call from open to close, and its messages are forwarded
 * unchanged.
 */
class UnreadSession implements Session {
  readonly #socket: ProxiedSocket;
  readonly #unread: RealtimeCall;
  readonly #call: SocketCall;

  /** No message is forwarded until the call is allowed. */
  constructor(socket: ProxiedSocket) {
    const peers = [socket.agent, socket.upstream];
    this.#socket = socket;
    this.#unread = new RealtimeCall(socket, {});
    this.#call = socket.createCall({
      send: () => {
        for (const peer of peers) peer.resumeDelivery(this);
      },
      deliver: () => undefined,
      deny: (denial) => closeDenied(socket, denial),
      ended: () => undefined,
    });
    for (const peer of peers) peer.pauseDelivery(this);
    this.#call.start(undefined, this.#unread.body);
  }

  fromAgent(message: Message): void {
    this.#socket.toUpstream(message);
  }

  deny(_message: Message, response: HttpResponse): void {
    closeDenied(this.#socket, response);
  }

  fromUpstream(message: Message): void {
    if (!closeIfNeeded(this.#socket, UNREAD_SESSION)) this.#socket.toAgent(message);
  }

  tick(): void {
    closeIfForbidden(this.#socket, this.#unread);
    // The session starts no further call that would check the credential.
    void closeIfUnauthenticated(this.#socket);
  }

  closed(): void {
    this.#call.receive(NO_BYTES, true);
  }
}
