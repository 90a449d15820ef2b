// Decides whether a request may borrow a provider's key. A sidecar and a gateway allow the same routes.
// It also keeps an LLM gateway's key from the provider whose address Flyball has put in that gateway's place.

import { textOf } from '../../../core/common/plain-value.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { deniedRouteOf } from '../../../core/denial/route.ts';
import { matchesAny } from '../../../core/policy/value/glob.ts';
import { isForeignKey, isOtherIssuersKey } from '../../../core/providers/api-keys.ts';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { peekClaims } from '../../../lib/wire/peek-claims.ts';
import { denial } from '../../call/denials.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { fieldValue, selectFields } from '../../transport/http1/fields.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import { METHOD_OVERRIDE } from '../../upstream/key-slot.ts';
import { type HeldKey, KeyedDispatcher } from '../../upstream/keyed-dispatcher.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { unknownRoute } from './http-denials.ts';
import { isKeySocket, type KeyRoute, keyRouteOf } from './key-routes.ts';
import { describeNearMiss } from './near-miss.ts';
import { REDIRECTS_PATH, type RedirectTarget } from './redirects.ts';

/** Google accepts another method in the query. */
const METHOD_PARAMETER = /^\$?httpMethod$/i;

/**
 * The settings and telemetry that Claude Code, OpenAI's Agents SDK and Mistral's clients exchange with their provider's own
 * host. Without its key, Claude Code would run without its organization's managed settings.
 */
const CLIENT_ROUTES = [
  /^GET \/api\/claude_code\/(?:settings|policy_limits|organizations\/metrics_enabled)$/,
  /^GET \/api\/(?:claude_cli\/bootstrap|claude_code_penguin_mode)$/,
  /^POST \/api\/(?:eval\/[\w-]+|event_logging(?:\/v\d)?\/batch|claude_code\/metrics)$/,
  /^POST \/(?:v1\/traces\/ingest|v1\/datalake\/events|telemetry\/v1\/traces)$/,
];

/** A request on its way to an upstream. `isSocket` is true if it opens a WebSocket that the sidecar supports. */
export type Borrower = {
  readonly request: RequestHead;
  readonly target: RedirectTarget;
  readonly upstream: Upstream;
  readonly isSocket: boolean;
};

/** Classifies a request to a provider. Returns undefined if the key is not lent. `openRoutes` are those of --key-routes. */
export function lentRouteOf(
  { request, target, upstream, isSocket }: Borrower,
  openRoutes: readonly string[],
): KeyRoute | undefined {
  const openedAt = (path: string): KeyRoute | undefined =>
    matchesAny(openRoutes, path) ? { kind: 'opened' } : undefined;
  if (isSocket) return isKeySocket(target.path) ? { kind: 'call' } : openedAt(target.path);
  // A stored redirect keeps the path of the first request, and after a 303 its model call is fetched with GET.
  const isFollowed = target.followed !== undefined && request.method === 'GET';
  const isRedirect = request.target.startsWith(REDIRECTS_PATH);
  const path = isRedirect && !isFollowed ? target.pathAndQuery.replace(/\?.*/s, '') : target.path;
  if (overridesMethod(request, target)) return openedAt(path);
  return keyRouteOf(upstream.service, isFollowed ? 'POST' : request.method, path) ?? openedAt(path);
}

/** The denial for a request that `lentRouteOf` rejects. `describe` gets the route, and returns a sentence with the fix. */
export function routeNotAllowed(
  { request, target, upstream }: Borrower,
  describe: (route: string) => string,
): Denial {
  const nearMiss = describeNearMiss(request, target, upstream);
  if (nearMiss !== undefined) return unknownRoute(nearMiss);
  const route = deniedRouteOf({ method: request.method, path: target.path }, 'ROUTE_NOT_ALLOWED');
  return denial('FORBIDDEN', 'ROUTE_NOT_ALLOWED', describe(route ?? 'this route'));
}

/** Returns a denial if an agent's request would borrow a provider's key that its sidecar may not lend to it, or would send a key to the wrong host. */
export function denyBorrowing(borrower: Borrower): Denial | undefined {
  const { request, target, upstream } = borrower;
  if (upstream.service === OTHER_SERVICE) return undefined;
  const keys = KeyedDispatcher.keysFor(upstream.dispatcher, {
    fields: request.fields,
    target: target.pathAndQuery,
  });
  if (keys.some(({ openRoutes }) => lentRouteOf(borrower, openRoutes) === undefined))
    return routeNotAllowed(
      borrower,
      (route) =>
        `Add the path to --key-routes (in a pod, flyball.dev/key-routes) if the sidecar should lend its API key for ${route}.`,
    );
  // A captured call names its own destination. Any other may be meant for a base URL that Flyball overrode unseen.
  const provider = target.isAbsolute ? undefined : upstream.assumedProvider;
  if (provider === undefined) return undefined;
  const isHeld = keys.some((key) => isMisdirected(key, provider));
  if (!isHeld && !hasOtherIssuersKey(borrower, provider)) return undefined;
  return denial(
    'FORBIDDEN',
    'ROUTE_NOT_ALLOWED',
    `${isHeld ? "The sidecar's" : 'The API'} key does not look like one from ${provider}, so it may be an LLM gateway's: name its server with --upstream ${provider}=URL (in a pod, flyball.dev/upstreams).`,
  );
}

/** Like `denyBorrowing`, for a captured request in origin form that is forwarded unread. CLIENT_ROUTES are allowed too. */
export function denyUnreadBorrowing(request: RequestHead, upstream: Upstream): Denial | undefined {
  const path = request.target.replace(/\?.*/s, '');
  const target: RedirectTarget = {
    kind: 'upstream',
    agent: undefined,
    upstream: upstream.name,
    address: upstream.name,
    path,
    below: 'origin',
    pathAndQuery: request.target,
    isAbsolute: true,
  };
  const isClientRoute = CLIENT_ROUTES.some((route) => route.test(`${request.method} ${path}`));
  if (isClientRoute && !overridesMethod(request, target)) return undefined;
  return denyBorrowing({ request, target, upstream, isSocket: false });
}

function isMisdirected({ source }: HeldKey, provider: string): boolean {
  const read = source.read();
  return read.kind === 'key' && isForeignKey(provider, read.key);
}

/** A placeholder does not count, because an outer sidecar may still replace it. */
function hasOtherIssuersKey({ request, upstream }: Borrower, provider: string): boolean {
  return upstream.service.keyHeaders.some((header) => {
    const key = fieldValue(request.fields, header)?.replace(/^Bearer +/i, '');
    if (key === undefined || key.endsWith(KEY_PLACEHOLDER)) return false;
    return isOtherIssuersKey(provider, key, key.startsWith('eyJ') ? textOf(peekClaims(key).iss) : '');
  });
}

/** Whether the provider might serve another method than the request's, and so another route. */
function overridesMethod({ fields }: RequestHead, { pathAndQuery }: RedirectTarget): boolean {
  if (selectFields(fields, (name) => METHOD_OVERRIDE.test(name)).length > 0) return true;
  const queryAt = pathAndQuery.indexOf('?');
  return (
    queryAt >= 0 &&
    [...new URLSearchParams(pathAndQuery.slice(queryAt)).keys()].some((name) => METHOD_PARAMETER.test(name))
  );
}
