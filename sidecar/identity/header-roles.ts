// The request headers that have a meaning for the sidecar.

import type { Service } from '../protocol/protocol.ts';
import { IN_BODY } from '../protocol/providers.ts';
import { SUBAGENT_HEADERS } from './families.ts';

/**
 * What happens to a header by its name; all others are forwarded.
 * - hop: belongs to one connection (RFC 9110, 7.6.1), or is set anew for the upstream. `expect` is answered by us.
 * - identity: says who is calling; reading: says how to read the request. Two of one name would be read differently by
 *   different parties, so a repeated one is refused.
 * - client: says which program calls, which of its subagents, and what it shows.
 */
export type Role = 'hop' | 'identity' | 'reading' | 'baggage' | 'accept-encoding' | 'client';

/** Says which program calls. */
export const CLIENT_HEADER = 'user-agent';

/** Marks the calls of a client in this mode; the value is where the upstream wants the key: `x-api-key` or `authorization`. */
export const CLIENT_LIMITS = 'flyball-client-limits';

export const ROLES: ReadonlyMap<string, Role> = new Map<string, Role>([
  ...[
    'connection',
    'keep-alive',
    'proxy-connection',
    'proxy-authenticate',
    'proxy-authorization',
    'te',
    'trailer',
    'transfer-encoding',
    'upgrade',
    'expect',
    'host',
    'content-length',
  ].map((name) => [name, 'hop'] as const),
  ['flyball-user', 'identity'],
  ['content-type', 'reading'],
  ['content-encoding', 'reading'],
  ['baggage', 'baggage'],
  ['accept-encoding', 'accept-encoding'],
  [CLIENT_HEADER, 'client'],
  [CLIENT_LIMITS, 'client'],
  ...SUBAGENT_HEADERS.map((name) => [name, 'client'] as const),
]);

/** The headers that have a meaning here. */
export type HeaderRoles = typeof ROLES;

/** With those that clients of these services send. */
export function createHeaderRoles(services: Iterable<Service>): HeaderRoles {
  const roles = new Map(ROLES);
  for (const { sessionNames, keyHeaders, timeoutHeaders, repeatsHeader } of services) {
    for (const name of [...sessionNames, ...keyHeaders]) if (name !== IN_BODY) roles.set(name, 'identity');
    for (const name of [...timeoutHeaders, repeatsHeader]) roles.set(name, 'reading');
  }
  return roles;
}
