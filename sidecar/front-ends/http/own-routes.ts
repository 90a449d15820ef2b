// The sidecar's own endpoints. They serve each agent's view of itself, and `/v1/top` shows all agents.

import type { Denial } from '../../../core/denial/denial.ts';
import { nearestProvider } from '../../../core/names/nearest-provider.ts';
import {
  type ProviderAddress,
  providerOf,
  standardProviders,
  suggestProvider,
} from '../../../lib/agent-env/base-urls.ts';
import { identityInvalid } from '../../call/denials.ts';
import { proveUser, type UserProof } from '../../identity/prove-user.ts';
import type { SidecarTokens } from '../../identity/user-tokens.ts';
import type { ViewQuery } from '../../observe/views/limits-view.ts';
import type { OwnRoutes } from '../../observe/views/own-views.ts';
import { PROVIDERS } from '../../protocol/providers.ts';
import { sendResponse, toJsonResponse } from '../../protocol/response/send-response.ts';
import { fieldText } from '../../transport/http1/fields.ts';
import type { Messages, ResponseWriter } from '../../transport/http1/request-handler.ts';
import type { OwnTarget } from '../../upstream/target.ts';
import { UNROUTED_AGENT, UNROUTED_AGENT_PATH, unknownRoute } from './http-denials.ts';
import { describeOwnNearMiss } from './near-miss.ts';

export const DECISIONS_PATH = '/v1/decisions/';
const UNKNOWN_DECISION = 'Decision not found; older decisions are in the decision log.';
const OWN_PATHS =
  '/upstream/NAME/..., /v1/about, /v1/limits, /v1/usage, /v1/tasks, /v1/decisions/ID, and /v1/top (without an agent in the path).';

/** The data sources for these endpoints. */
type OwnContext = {
  readonly own: OwnRoutes;
  readonly userTokens: SidecarTokens;
  readonly providers: readonly ProviderAddress[];
};

/** Responds to GET and HEAD on the sidecar's own paths. Denies every other request. */
export function serveOwnRoute(
  { own, userTokens, providers }: OwnContext,
  { request, response }: Messages,
  target: OwnTarget,
  deny: (reason: Denial) => void,
): void {
  const isRead = request.method === 'GET' || request.method === 'HEAD';
  if (isRead && target.path.startsWith(DECISIONS_PATH)) {
    // Looking up a decision is not a call, so an unknown id gets a plain 404 and is not recorded as a denial.
    const decision = own.decision(target.path.slice(DECISIONS_PATH.length), target.agent);
    if (decision !== undefined) sendJson(response, 200, decision);
    else sendJson(response, 404, { title: 'Not Found', status: 404, detail: UNKNOWN_DECISION });
    return;
  }
  if (isRead && target.path === '/v1/limits') {
    const header = (name: string): string | undefined => fieldText(request.fields, name);
    const headers = { get: header };
    proveUser(userTokens, headers, request.authenticated, (proof) => {
      const claims = proof.kind === 'verified' ? proof.claims : undefined;
      if (proof.kind === 'refused') deny(identityInvalid(proof.detail));
      else sendJson(response, 200, own.limits(limitsQuery(target, proof, header), { claims, headers }));
    });
    return;
  }
  const view = isRead ? viewOf(own, target) : undefined;
  if (view === undefined) deny(denyUnknownPath(request, target, providers));
  else sendJson(response, 200, view);
}

function denyUnknownPath(
  request: Messages['request'],
  target: OwnTarget,
  providers: OwnContext['providers'],
): Denial {
  if (target.path.startsWith(UNROUTED_AGENT_PATH)) return UNROUTED_AGENT;
  return unknownRoute(describeOwnNearMiss(request, target) ?? describeUnknown(target.path, providers));
}

function describeUnknown(path: string, providers: readonly ProviderAddress[]): string {
  const [, first = ''] = path.split('/');
  const name = providerOf(PROVIDERS, first)?.name;
  if (name !== undefined && providerOf(providers, name) === undefined)
    return `The upstream ${name} is configured as a tool server, at /upstream/${name}/: if it is a model server, use --upstream ${name}=${name}+URL.`;
  const meant = nearestProvider(first);
  if (meant !== undefined && PROVIDERS.some((provider) => provider.name === meant))
    return `Unknown provider: ${suggestProvider(first, [meant])}.`;
  // The full provider list would not fit in a denial message.
  return `Known paths: ${standardProviders(providers).map(toPath).join('')}/PROVIDER/..., ${OWN_PATHS}`;
}

function toPath({ name, version, isVersionInBaseUrl }: ProviderAddress): string {
  return `/${name}${isVersionInBaseUrl ? version : ''}/..., `;
}

function limitsQuery(
  { agent, run }: OwnTarget,
  proof: UserProof,
  header: (name: string) => string | undefined,
): ViewQuery {
  const verifiedUser = proof.kind === 'verified' ? proof.user : undefined;
  return { agent, verifiedUser, user: header('flyball-user'), session: header('flyball-session') ?? run };
}

/** Returns the view at this path, or undefined if there is none. */
function viewOf(own: OwnRoutes, { agent, run, path }: OwnTarget): unknown {
  switch (path) {
    case '/v1/about':
      return own.about(agent);
    case '/v1/usage':
      return own.usage(agent, run);
    case '/v1/top':
      return agent === undefined ? own.top() : undefined;
    default:
      return undefined;
  }
}

function sendJson(response: ResponseWriter, status: number, body: unknown): void {
  sendResponse(response, toJsonResponse(status, body));
}
