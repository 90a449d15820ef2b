// Decides whether a call borrows the gateway's key for its upstream, and removes what would select another account.

import { unescape as unescapeQuery } from 'node:querystring';
import { KEY_PLACEHOLDER } from '../../../../lib/agent-env/key-placeholder.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../../protocol/providers.ts';
import { type Fields, fieldValue, selectFields } from '../../../transport/http1/fields.ts';
import {
  hasPlaceholder,
  KEY_PROTOCOL,
  keyHeadersOf,
  METHOD_OVERRIDE,
  selectProtocols,
} from '../../../upstream/key-slot.ts';
import { KeyedDispatcher } from '../../../upstream/keyed-dispatcher.ts';
import type { Upstream } from '../../../upstream/upstream.ts';
import { TOKEN_HEADER } from '../hop.ts';

const KEY_HEADERS = new Set(PROVIDERS.flatMap(({ keyHeaders }) => keyHeaders));

/** These select an account, or change what it caches and records for all callers. */
const ACCOUNT_HEADERS = new Set([
  'anthropic-organization-id',
  'anthropic-workspace-id',
  'cf-aig-authorization',
  'cf-aig-byok-alias',
  'cf-aig-cache-key',
  'cf-aig-custom-cost',
  'cf-aig-gateway-id',
  'chatgpt-account-id',
  'cookie',
  'openai-organization',
  'openai-project',
  'x-amz-security-token',
  'x-amzn-bedrock-projectidentifier',
  'x-goog-user-project',
]);

/** A provider's namespace may have further headers for keys, such as `x-openai-api-key`. */
const OTHER_KEY = /(?:api[-_]?key|(?:access|auth|bearer)[-_]token|secret)$/;

/** Google accepts these in the query. */
const ACCOUNT_PARAMETER = /^\$?(?:key|access_token|oauth_token|userProject|httpMethod)=/i;

/** Browsers cannot set the headers of a WebSocket, so OpenAI accepts them as subprotocols. */
const ACCOUNT_PROTOCOL = /^openai-(?:insecure-api-key|organization|project)\./i;

/**
 * Returns the header that makes the sidecar add the upstream's key, if one is needed, or an error message.
 * `tokenPlaces` are the key headers that carried the caller's token, which `fields` no longer has.
 */
export function toKeyField(
  upstream: Upstream,
  fields: Fields,
  tokenPlaces: readonly string[],
): Fields | string {
  const { name, service, seller, dispatcher } = upstream;
  if (tokenPlaces.length === 0) return [];
  if (dispatcher instanceof KeyedDispatcher) return toPlaceholder(keyHeadersOf(service), fields, tokenPlaces);
  // A self-hosted model server usually needs no key.
  return service === OTHER_SERVICE || seller?.billing === 'time'
    ? []
    : `This gateway has no API key for ${name}: ask its administrator to add one, or use your own key and send the token in the ${TOKEN_HEADER} header.`;
}

function toPlaceholder(headers: readonly string[], fields: Fields, tokenPlaces: readonly string[]): Fields {
  const header = headers.find((each) => tokenPlaces.includes(each)) ?? headers[0];
  if (header === undefined || fieldValue(fields, header) !== undefined) return [];
  return [header, header === 'authorization' ? `Bearer ${KEY_PLACEHOLDER}` : KEY_PLACEHOLDER];
}

/** Whether the sidecar may put a key of its own into this request. A caller may also send the placeholder itself. */
export function borrowsKey(fields: Fields, pathAndQuery: string): boolean {
  return (
    pathAndQuery.includes(`=${KEY_PLACEHOLDER}`) ||
    selectFields(fields, (name, value) => KEY_HEADERS.has(name) && value.endsWith(KEY_PLACEHOLDER)).length > 0
  );
}

/** Whether this header selects an account at a known API, or has a key in an unusual place. `name` is in lower case. */
export function isAccountHeader(name: string, value: string): boolean {
  return (
    ACCOUNT_HEADERS.has(name) || (OTHER_KEY.test(name) && !KEY_HEADERS.has(name) && !isPlaceholder(value))
  );
}

/** Whether a header's value only asks for the lent key. */
export function isPlaceholder(value: string): boolean {
  return value === KEY_PLACEHOLDER || value === `Bearer ${KEY_PLACEHOLDER}`;
}

/** Removes the caller's other keys, and its choice of another method. No setting allows these beside a lent key. */
export function withoutOwnKeys(fields: Fields): Fields {
  const kept = selectFields(fields, (name, value) =>
    KEY_HEADERS.has(name) ? hasPlaceholder(value, KEY_PLACEHOLDER) : !METHOD_OVERRIDE.test(name),
  );
  return selectProtocols(
    kept,
    (protocol) => !ACCOUNT_PROTOCOL.test(protocol) || protocol === KEY_PROTOCOL + KEY_PLACEHOLDER,
  );
}

/** Removes the caller's other keys and its choice of an account from the query of a request to a provider. */
export function withoutAccountParameters(pathAndQuery: string): string {
  const [path = '', query] = pathAndQuery.split(/\?(.*)/s);
  if (query === undefined) return path;
  const kept = query
    .split('&')
    .filter((pair) => !ACCOUNT_PARAMETER.test(unescapeQuery(pair)) || pair.endsWith(`=${KEY_PLACEHOLDER}`));
  return kept.length === 0 ? path : `${path}?${kept.join('&')}`;
}
