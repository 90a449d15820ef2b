// Decides what a caller may reach, and prepares its request for the sidecar.

import type { Denial } from '../../../core/denial/denial.ts';
import { RUN_PREFIX } from '../../../lib/agent-env/base-urls.ts';
import { MAX_HEAD_BYTES } from '../../../lib/runtime/head-size.ts';
import { requestProblem } from '../../../lib/runtime/request-problem.ts';
import { identityInvalid, malformed } from '../../call/denials.ts';
import { type Fields, fieldValue, sizeOf, withoutFields } from '../../transport/http1/fields.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import { FAULTS } from '../../transport/http1/request-handler.ts';
import type { OwnTarget, UpstreamTarget } from '../../upstream/target.ts';
import { unknownRoute } from '../http/http-denials.ts';
import { describeOwnNearMiss } from '../http/near-miss.ts';
import { REDIRECTS_PATH } from '../http/redirects.ts';
import type { ResolveTarget } from '../http/request-router.ts';
import type { Caller } from './callers/caller-access.ts';
import { stripToken } from './callers/caller-token.ts';
import { NO_BODY_HEADER, opensSocket, TOKEN_HEADER } from './hop.ts';
import { CALL_HEADERS } from './peers/peer-message.ts';
import { readCallerWay } from './proxy-headers.ts';

/** A request for the sidecar, which isolates users from each other. It contains no token. */
export type PassedRoute = {
  readonly kind: 'passed';
  readonly agent: string | undefined;
  readonly request: RequestHead;
};

export type CallerRoute =
  | PassedRoute
  /** The gateway serves these routes itself, because the sidecar would show the data of other users. */
  | { readonly kind: 'usage'; readonly agent: string | undefined; readonly run: string | undefined }
  | { readonly kind: 'decision'; readonly id: string }
  | { readonly kind: 'denied'; readonly denial: Denial };

/** A new sidecar route stays local-only until it is added here. */
const PASSED = /^\/v1\/(?:about$|captured$|limits$|(?:tasks|reservations)(?:\/|$)|mcp\/|redirects\/)/;
const RUN_SEGMENT = new RegExp(`^${RUN_PREFIX}[^/?]+`);
const DECISION = /^\/v1\/decisions\/(.*)/;

const KNOWN_PATHS =
  'From other machines, a gateway accepts only /openai/v1/..., /anthropic/..., /gemini/..., /PROVIDER/..., /upstream/NAME/..., /v1/limits, /v1/usage, /v1/tasks and /v1/decisions/ID.';
const TOKEN_IN_PATH = malformed('The path must not contain your token, because paths are logged.');

const CROSS_SITE = malformed(
  'A request with a client certificate must not come from a web page on another site.',
);

/** The headers that a relay or another replica has added. */
const HOP_HEADERS = [TOKEN_HEADER, NO_BODY_HEADER, ...CALL_HEADERS];

/** Routes a caller's request. `isTls` says whether the gateway's own port uses TLS. */
export function callerRouteOf(
  request: RequestHead,
  caller: Caller,
  resolve: ResolveTarget,
  isTls: boolean,
): CallerRoute {
  const { method } = request;
  const stripped = stripToken(request.target, withoutFields(request.fields, HOP_HEADERS), caller.token);
  if (stripped === undefined) return denied(TOKEN_IN_PATH);
  const { url, fields, keyPlaces } = stripped;
  if (method.length + url.length + sizeOf(fields) > MAX_HEAD_BYTES)
    return denied(malformed(FAULTS['too-large']));
  const target = resolve(method, url);
  if (target.kind === 'invalid') return denied(malformed(target.problem));
  const agent = agentOf(url, target, caller);
  if (caller.agent !== undefined && agent !== caller.agent) return denied(otherAgent(caller.agent));
  const way = readCallerWay(stripped, isTls);
  if (!('fields' in way)) return denied(way);
  const { address } = way;
  const authenticated = { user: caller.user, claims: caller.claims, tokenPlaces: keyPlaces, address };
  if (target.kind === 'own' && !PASSED.test(target.path))
    return viewOf({ ...request, fields: way.fields, authenticated }, target, agent);
  if (caller.certificate !== undefined && isCrossSite(way.fields, address?.origin)) return denied(CROSS_SITE);
  const passed = {
    ...request,
    target: agent === target.agent ? url : withAgent(url, agent),
    fields: way.fields,
    upgrade: opensSocket(request) ? request.upgrade : undefined,
    authenticated,
  };
  return { kind: 'passed', agent, request: passed };
}

/** A stored redirect keeps the agent of the call that was redirected. */
function agentOf(url: string, target: OwnTarget | UpstreamTarget, caller: Caller): string | undefined {
  const isRedirect = target.kind === 'upstream' && url.startsWith(REDIRECTS_PATH);
  return isRedirect ? target.agent : (target.agent ?? caller.agent);
}

/** A browser presents its client certificate for any page, so the certificate does not show that the user wants the call. */
function isCrossSite(fields: Fields, ownOrigin: string | undefined): boolean {
  if (ownOrigin === undefined) return requestProblem(fields) !== undefined;
  return (
    (fieldValue(fields, 'origin') ?? ownOrigin) !== ownOrigin ||
    fieldValue(fields, 'sec-fetch-site') === 'cross-site'
  );
}

function viewOf(request: RequestHead, target: OwnTarget, agent: string | undefined): CallerRoute {
  const { method } = request;
  const { path, run } = target;
  const [, id] = DECISION.exec(path) ?? [];
  if (method === 'GET' && id !== undefined) return { kind: 'decision', id };
  if (method === 'GET' && path === '/v1/usage') return { kind: 'usage', agent, run };
  return denied(unknownRoute(describeOwnNearMiss(request, target) ?? KNOWN_PATHS));
}

/** Puts the agent into a request target that names none, after its run. */
export function withAgent(url: string, agent: string | undefined): string {
  const [run = ''] = RUN_SEGMENT.exec(url) ?? [];
  const rest = url.slice(run.length);
  return agent === undefined || rest.startsWith('/@') ? url : `${run}/@${agent}${rest}`;
}

function otherAgent(agent: string): Denial {
  return identityInvalid(
    `Your token is valid only for the agent ${agent}: remove /@NAME from the base URL, or pass --agent ${agent} to flyball run.`,
  );
}

function denied(denial: Denial): CallerRoute {
  return { kind: 'denied', denial };
}
