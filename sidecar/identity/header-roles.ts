// The request headers that the sidecar interprets.

import type { Service } from '../protocol/protocol.ts';
import { IN_BODY } from '../protocol/providers.ts';
import { TAG_HEADER } from './key-reader.ts';
import { SUBAGENT_HEADERS } from './subagent-tree.ts';

/**
 * How the sidecar treats a header. Headers without a role are forwarded.
 * - hop: belongs to one connection (RFC 9110, 7.6.1), or is set again for the upstream. The sidecar handles `expect`.
 * - identity: names the caller.
 * - reading: determines how the request is parsed.
 * - client: names the calling program, its subagent, and what it displays.
 *
 * A repeated identity or reading header is rejected, because different parties could read it differently.
 */
export type Role = 'hop' | 'identity' | 'reading' | 'baggage' | 'accept-encoding' | 'client';

/** Names the calling program. */
export const CLIENT_HEADER = 'user-agent';

/** Names the language of an SDK that Stainless generates. A framework that replaces the User-Agent keeps it. */
export const LANGUAGE_HEADER = 'x-stainless-lang';

/**
 * This header marks calls from a client that displays Flyball's limits itself. Its value names the header in which the
 * upstream expects the API key: `x-api-key` or `authorization`.
 */
export const CLIENT_LIMITS = 'flyball-client-limits';

const FIXED_ROLES: ReadonlyMap<string, Role> = new Map<string, Role>([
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
  [LANGUAGE_HEADER, 'client'],
  [CLIENT_LIMITS, 'client'],
  ...SUBAGENT_HEADERS.map((name) => [name, 'client'] as const),
]);

/** The headers that belong to one connection, or that each hop sets again. */
export const HOP_BY_HOP_HEADERS = [...FIXED_ROLES].flatMap(([name, role]) => (role === 'hop' ? name : []));

/** The role of a header by its lower-case name. */
export type HeaderRoles = (name: string) => Role | undefined;

/**
 * Returns a lookup for header roles. It covers the fixed headers, and the headers that these services' clients send.
 */
export function createHeaderRoles(services: readonly Service[]): HeaderRoles {
  const roles = new Map(FIXED_ROLES);
  // Deduplicate first, because hundreds of providers share a few header lists.
  const namesIn = (listOf: (service: Service) => readonly string[] | string | undefined): string[] =>
    [...new Set(services.map(listOf))].flatMap((list) => list ?? []);
  const identifying = [...namesIn((each) => each.sessionNames), ...namesIn((each) => each.keyHeaders)];
  const read = [
    ...namesIn((each) => each.timeoutHeaders),
    ...namesIn((each) => each.retryCountHeader),
    ...namesIn((each) => each.tierHeaders),
    ...namesIn((each) => each.modelHeaders),
  ];
  for (const name of identifying) if (name !== IN_BODY) roles.set(name, 'identity');
  for (const name of read) roles.set(name, 'reading');
  // Group the names by length instead of using a Map. V8 interns the key of every Map lookup, which costs more than
  // comparing the few names that have the same length.
  const byLength: [string, Role][][] = [];
  for (const each of roles) byLength[each[0].length] = [...(byLength[each[0].length] ?? []), each];
  return (name) =>
    byLength[name.length]?.find((each) => each[0] === name)?.[1] ??
    (name[0] === 'f' && name.startsWith(TAG_HEADER) ? 'identity' : undefined);
}

export const fixedRoleOf = createHeaderRoles([]);
