// Finds a caller's token where SDKs send their API key, and removes it from a request before that is forwarded.

import { OWN_ISSUER } from '../../../../core/gateway/own-token.ts';
import { peekClaims } from '../../../../lib/wire/peek-claims.ts';
import type { Claims } from '../../../identity/claims.ts';
import { PROVIDERS } from '../../../protocol/providers.ts';
import { type Fields, fieldValue } from '../../../transport/http1/fields.ts';
import type { RequestHead } from '../../../transport/http1/head.ts';
import { KEY_PROTOCOL, PROTOCOLS_HEADER, protocolsIn } from '../../../upstream/key-slot.ts';
import { SERVICE_ACCOUNT_AUDIENCE } from '../settings.ts';

/** `authorization` comes last, because it may carry a tool server's own token. */
const KEY_HEADERS = [...new Set(PROVIDERS.flatMap(({ keyHeaders }) => keyHeaders))].sort(
  (a, b) => Number(a === 'authorization') - Number(b === 'authorization'),
);
const KEY_PARAMETERS = new Set(PROVIDERS.flatMap(({ keyParameter }) => keyParameter ?? []));

/** Returns the token that the request sends as its API key, if any. */
export function findKeyToken({ fields, target }: RequestHead): string | undefined {
  const inHeaders = KEY_HEADERS.map((name) => tokenIn(fieldValue(fields, name) ?? '')).find(Boolean);
  return (
    inHeaders ??
    pairsOf(target).map(tokenInPair).find(Boolean) ??
    protocolsIn(fieldValue(fields, PROTOCOLS_HEADER) ?? '')
      .map(tokenInProtocol)
      .find(Boolean)
  );
}

/** A request without the caller's token. */
export type StrippedRequest = {
  readonly url: string;
  readonly fields: Fields;
  /** The lower-case headers that carried a token, and `?` if the query did. */
  readonly keyPlaces: readonly string[];
};

/**
 * Removes every header, subprotocol and query parameter that contains `token`, because a proxy may have copied it. An API key that
 * was issued for a gateway is removed even if the caller authenticated in another way. Returns undefined if the path
 * contains the token.
 */
export function stripToken(
  url: string,
  given: Fields,
  token: string | undefined,
): StrippedRequest | undefined {
  const [path = ''] = url.split('?', 1);
  if (token !== undefined && path.includes(token)) return undefined;
  const keyPlaces: string[] = [];
  const isKept = (text: string, key: string | undefined, place: string): boolean => {
    if (key === undefined) return token === undefined || !text.includes(token);
    if (key !== token && !isForGateway(peekClaims(key))) return true;
    keyPlaces.push(place);
    return false;
  };
  /** Returns what remains of a header's value; undefined if nothing does. */
  const strip = (name: string, value: string): string | undefined => {
    if (name !== PROTOCOLS_HEADER)
      return isKept(value, KEY_HEADERS.includes(name) ? tokenIn(value) : undefined, name) ? value : undefined;
    const kept = protocolsIn(value).filter((each) => isKept(each, tokenInProtocol(each), name));
    return kept.length === 0 ? undefined : kept.join(', ');
  };
  const fields: string[] = [];
  for (let at = 0; at < given.length; at += 2) {
    const name = given[at] ?? '';
    const value = strip(name.toLowerCase(), given[at + 1] ?? '');
    if (value !== undefined) fields.push(name, value);
  }
  const pairs = pairsOf(url).filter((pair) => isKept(pair, tokenInPair(pair), '?'));
  return { url: pairs.length === 0 ? path : `${path}?${pairs.join('&')}`, fields, keyPlaces };
}

function isForGateway({ iss, aud }: Claims): boolean {
  return iss === OWN_ISSUER || [aud].flat().includes(SERVICE_ACCOUNT_AUDIENCE);
}

function tokenIn(value: string): string | undefined {
  return /^(?:bearer +)?([\w-]+\.[\w-]+\.[\w-]+)$/i.exec(value)?.[1];
}

function tokenInPair(pair: string): string | undefined {
  const [name = '', value = ''] = pair.split('=', 2);
  return KEY_PARAMETERS.has(name) ? tokenIn(value) : undefined;
}

function tokenInProtocol(protocol: string): string | undefined {
  return protocol.startsWith(KEY_PROTOCOL) ? tokenIn(protocol.slice(KEY_PROTOCOL.length)) : undefined;
}

function pairsOf(url: string): string[] {
  const queryAt = url.indexOf('?');
  return queryAt < 0 ? [] : url.slice(queryAt + 1).split('&');
}
