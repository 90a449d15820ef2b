// Chooses how a voice session is governed: by its responses if its URL names the model, otherwise as a whole.

import type { Denial } from '../../../core/denial/denial.ts';
import type { SocketRequest } from '../../http-proxy/socket-front-end.ts';
import type { Handshake, ProxiedSocket, Session } from '../proxied-socket.ts';
import { RealtimeCall } from './realtime-call.ts';
import { RealtimeSession } from './realtime-session.ts';
import { UnreadSession } from './unread-session.ts';
import { previewDenialOf, toolDenialOf } from './voice-denials.ts';

/** Why the session must not open: its first call would be denied. */
export function voiceDenialOf(handshake: Handshake): Denial | undefined {
  const { context, request } = handshake;
  const model = modelOf(request);
  const denial = previewDenialOf(handshake, new RealtimeCall(handshake, { model }));
  return denial ?? (model === undefined ? toolDenialOf(context) : undefined);
}

export function openVoiceSession(socket: ProxiedSocket): Session {
  const model = modelOf(socket.request);
  return model === undefined ? new UnreadSession(socket) : new RealtimeSession(socket, model);
}

/** Undefined for a session that only transcribes, or that joins a call whose audio takes another way. */
function modelOf({ kind, target: { pathAndQuery } }: SocketRequest): string | undefined {
  const query = new URLSearchParams(pathAndQuery.slice(pathAndQuery.indexOf('?') + 1));
  const [model, ...others] = new Set([...query.getAll('deployment'), ...query.getAll('model')]);
  const isPlain = kind === 'realtime' && others.length === 0 && !query.has('call_id') && !query.has('intent');
  return isPlain && model !== '' ? model : undefined;
}
