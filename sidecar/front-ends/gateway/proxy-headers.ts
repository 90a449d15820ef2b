// The headers that a gateway exchanges with a proxy in front of it.
//
// The gateway believes what a request says about its own way, because that affects only the URLs in its own response.

import type { Denial } from '../../../core/denial/denial.ts';
import { UPGRADE_FIRST } from '../../../lib/admin/join-protocol.ts';
import { isOwnHost } from '../../../lib/runtime/request-problem.ts';
import { malformed } from '../../call/denials.ts';
import { type Fields, fieldValue, selectFields, withoutFields } from '../../transport/http1/fields.ts';
import type { CallerAddress, RequestHead } from '../../transport/http1/head.ts';
import type { StrippedRequest } from './callers/caller-token.ts';
import { RELAY_HOST_HEADER } from './hop.ts';

/** These describe the way to the gateway, and would mislead an upstream that builds URLs from them. */
const WAY_HEADERS = [
  'forwarded',
  RELAY_HOST_HEADER,
  'x-forwarded-host',
  'x-forwarded-port',
  'x-forwarded-prefix',
  'x-forwarded-proto',
];

const HOST = /^(?:[\w.-]+|\[[\da-f:.]+\])(?::\d{1,5})?$/i;
/** A prefix is written into JSON and headers as it is, and must not turn a relative URL into one with a host. */
const PREFIX = /^(?:\/(?!\.\.?(?:\/|$))[\w.~@:%+=-]+)*$/;

const INVALID_HOST = malformed('The Host header must be a host name with an optional port.');

/** The start of each base URL that `flyball run --join` gives its command. */
const JOINED_RUN = /^\/run\/run-[\da-f]{16}\//;

/** The denial for a request that `isFromOldRelay`. */
export const OLD_RELAY = malformed(
  `This flyball run is older than 0.7, and is no longer supported: ${UPGRADE_FIRST}.`,
);

/** Whether a relay has sent the request without its own address. The URLs in the response would then be wrong. */
export function isFromOldRelay({ expectation, target, fields }: RequestHead): boolean {
  return (
    expectation === '100-continue' &&
    fieldValue(fields, RELAY_HOST_HEADER) === undefined &&
    JOINED_RUN.test(target) &&
    isOwnHost(fieldValue(fields, 'host'))
  );
}

/** `address` is undefined if the request came through a relay, whose address is then the Host header in `fields`. */
export type CallerWay = { readonly address: CallerAddress | undefined; readonly fields: Fields };

/**
 * Finds the address that the caller used, and removes the headers that describe it. Invalid values of a proxy are
 * ignored. `isTls` says whether the gateway's own port uses TLS.
 */
export function readCallerWay(
  { fields, keyPlaces }: Pick<StrippedRequest, 'fields' | 'keyPlaces'>,
  isTls: boolean,
): CallerWay | Denial {
  const received = fieldValue(fields, 'host') ?? '';
  if (!HOST.test(received)) return INVALID_HOST;
  const forwardedHost = forwardedValue(fields, 'host');
  // nginx's `$host` has no port, although the Host header may still have it.
  const host =
    HOST.test(forwardedHost) && !received.startsWith(`${forwardedHost}:`) ? forwardedHost : received;
  const prefix = prefixOf(fields);
  const kept = withoutFields(fields, WAY_HEADERS);
  // Returned URLs must point to a relay's loopback address.
  const relayHost = fieldValue(fields, RELAY_HOST_HEADER) ?? '';
  if (keyPlaces.length === 0 && isOwnHost(relayHost))
    return { address: undefined, fields: ['host', relayHost, ...withoutFields(kept, ['host'])] };
  // The last proxy may report `http` for a hop between proxies, and a token must never be sent to a URL without TLS.
  const isSecure = isTls || forwardedValue(fields, 'proto').toLowerCase() === 'https';
  return { address: { origin: `${isSecure ? 'https' : 'http'}://${host}`, prefix }, fields: kept };
}

/**
 * Returns the headers of a response, and asks nginx not to buffer it unless its length is known. An upstream's own
 * instructions to nginx are removed, because they could override that, or redirect the request inside the proxy.
 */
export function withoutBuffering(fields: Fields): Fields {
  const kept = selectFields(fields, (name) => !name.startsWith('x-accel-'));
  if (fieldValue(kept, 'content-length') === undefined) kept.push('x-accel-buffering', 'no');
  return kept;
}

/** Returns what the first proxy has reported, in X-Forwarded-NAME or else in Forwarded (RFC 7239). Empty if nothing. */
function forwardedValue(fields: Fields, name: 'host' | 'proto'): string {
  const first = (header: string) => fieldValue(fields, header)?.split(',', 1)[0]?.trim();
  const inForwarded = (pairs: string) => new RegExp(`(?:^|;)\\s*${name}="?([^";]*)`, 'i').exec(pairs)?.[1];
  const pairs = first('forwarded');
  return first(`x-forwarded-${name}`) ?? (pairs && inForwarded(pairs)) ?? '';
}

/** Each proxy that removes a prefix appends it to the header. */
function prefixOf(fields: Fields): string {
  const parts = fieldValue(fields, 'x-forwarded-prefix')?.split(',') ?? [];
  const prefix = parts.map((part) => part.trim().replace(/\/$/, '')).join('');
  return PREFIX.test(prefix) ? prefix : '';
}
