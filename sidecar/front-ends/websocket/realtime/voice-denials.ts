// Decides when a voice session may not open or continue, and reports the denial to the agent.

import type { MissingFacts } from '../../../../core/decide/missing-facts.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { identityInvalid } from '../../../call/denials.ts';
import { mapOf, parseJson, textOf } from '../../../protocol/json/json.ts';
import type { HttpResponse } from '../../../protocol/protocol.ts';
import type { Handshake, ProxiedSocket } from '../proxied-socket.ts';
import { CLOSE } from '../socket-peer.ts';
import type { RealtimeCall } from './realtime-call.ts';

/** A close frame holds 123 bytes of text (RFC 6455, 5.5). */
const MAX_REASON_LENGTH = 123;

/** Ends the session if an enforced rule needs one of these facts. Returns true if it did. */
export function closeIfNeeded(socket: ProxiedSocket, missing: MissingFacts): boolean {
  const call = socket.caller.identify();
  const found = socket.context.governor.active.factDenialOf(call, missing);
  if (found?.isShadow !== false) return false;
  closeDenied(socket, socket.record(found.denial, call));
  return true;
}

/** Returns the denial that this call would get now, if any. Charges nothing. */
export function previewDenialOf(
  socket: Pick<Handshake, 'context' | 'caller'>,
  call: RealtimeCall,
): Denial | undefined {
  const preview = socket.context.admissions.preview(call.toRequest(socket));
  return preview.kind === 'deny' ? preview.denial : undefined;
}

/** Ends the session if this call has become forbidden since the session opened, because of a stop or a new policy. */
export function closeIfForbidden(socket: ProxiedSocket, call: RealtimeCall): void {
  if (socket.isClosing) return;
  const found = previewDenialOf(socket, call);
  if (found?.class === 'FORBIDDEN') closeDenied(socket, socket.record(found, call.toRequest(socket).call));
}

/** Ends the session if a gateway no longer accepts its caller's credential. Never rejects. */
export async function closeIfUnauthenticated(socket: ProxiedSocket): Promise<void> {
  if (socket.isClosing) return;
  const problem = await socket.request.messages.request.authenticated?.recheck?.();
  if (problem !== undefined && !socket.isClosing)
    closeDenied(socket, socket.record(identityInvalid(problem)));
}

/** The `error` event of the realtime API. `eventId` is the id of the denied client event. */
export function toRealtimeError({ body }: HttpResponse, eventId = ''): string {
  const error = errorOf(body);
  const id = `event_${textOf(mapOf(error.flyball).decisionId)}`;
  return JSON.stringify({ type: 'error', event_id: id, error: { ...error, event_id: eventId || null } });
}

/**
 * Sends the denial and closes the socket with code 1008, or with 1011 if the upstream has failed. Gemini Live has no
 * error event, so its clients show the close reason instead.
 */
export function closeDenied(socket: ProxiedSocket, response: HttpResponse): void {
  if (!socket.request.target.path.includes('BidiGenerate'))
    socket.reply(Buffer.from(toRealtimeError(response)));
  socket.close(
    response.status === 502 || response.status === 504 ? CLOSE.failed : CLOSE.policy,
    textOf(errorOf(response.body).message)
      .replace(/[^ -~]/g, '?')
      .slice(0, MAX_REASON_LENGTH),
  );
}

function errorOf(body: string): ReturnType<typeof mapOf> {
  return mapOf(mapOf(parseJson(Buffer.from(body))).error);
}
