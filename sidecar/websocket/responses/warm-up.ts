// Codex opens each socket with a warm-up, a `response.create` that generates nothing. It works as well without one.

import { CODEX } from '../../../wire/clients.ts';
import { CLIENT_HEADER } from '../../identity/header-roles.ts';
import type { Endpoint } from '../../protocol/protocol.ts';
import type { EventFields } from '../event-fields.ts';
import type { Handshake } from '../proxied-socket.ts';

/** The answer to a warm-up that is not sent. Codex shows nothing, and sends its real call on a new socket. */
export const WARM_UP_SKIPPED = JSON.stringify({
  type: 'error',
  status: 400,
  error: {
    type: 'invalid_request_error',
    code: 'warm_up_skipped',
    message: 'Flyball has skipped the warm-up.',
  },
});

/** Whether this is a warm-up of Codex that would take a request, or a place in a queue, from the next call. */
export function isCostlyWarmUp(
  { context, caller }: Pick<Handshake, 'context' | 'caller'>,
  endpoint: Endpoint,
  event: EventFields,
): boolean {
  const isWarmUp = event.value('generate').toString('latin1', 0, 8) === 'false';
  if (!isWarmUp || !CODEX.userAgent.test(caller.headers.single.get(CLIENT_HEADER) ?? '')) return false;
  const parsed = endpoint.parseRequest(event.bytes);
  const [call] = parsed.kind === 'parsed' ? parsed.facts.calls : [];
  if (parsed.kind === 'invalid' || call === undefined) return false;
  const { request } = caller.meter(call, { facts: parsed.facts });
  const preview = context.admissions.preview(request);
  if (preview.kind !== 'allow') return true;
  return (preview.chain.whole ?? preview.chain).rules.some(({ unit }) => unit === 'Requests');
}
