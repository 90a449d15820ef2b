// Wires up the web UI of an operator: access control and links.

import { randomBytes } from 'node:crypto';
import { listOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { PrivateRoutes } from '../../../lib/runtime/health-server.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { NamespaceScope } from '../../../web/server/access.ts';
import type { ReplicaPage } from '../../page/replica-page.ts';
import { parseJsonMap } from '../../store/json-map.ts';
import { ClusterAccess } from './cluster-access.ts';
import { readClusterUser } from './cluster-user.ts';
import {
  LINKS_PATH,
  type Link,
  type LinkReply,
  MAX_HOLDER_LENGTH,
  MAX_LINK_MS,
  REVOKE_PATH,
} from './link-request.ts';
import type { ClusterPageSettings } from './page-settings.ts';
import { type Pass, Passes, type PassesOptions } from './passes.ts';
import { TokenUsers } from './token-users.ts';
import { UserRights, type UserRightsOptions } from './user-rights.ts';

export type ClusterPageParts = PassesOptions & UserRightsOptions & { readonly log: Log };

type LinkParts = {
  readonly passes: Passes;
  readonly rights: UserRights;
  readonly url: URL | undefined;
  readonly clock: Clock;
  readonly log: Log;
  namespaces(): readonly string[];
};

type LinkPass = Extract<Pass, { kind: 'link' }>;

/** Creates the web UI, or returns undefined if no address is configured for it. */
export function createClusterPage(
  { page: address, pageUrl: url }: ClusterPageSettings,
  parts: ClusterPageParts,
): ReplicaPage | undefined {
  if (address === undefined) return undefined;
  const shared = { ...parts, url, passes: new Passes(parts), rights: new UserRights(parts) };
  const access = new ClusterAccess({ ...shared, users: new TokenUsers(parts.client, parts.clock) });
  return { address, access, routes: linkRoutes(shared) };
}

/**
 * The routes that create and revoke links to the web UI. Reaching them requires a port-forward to the operator's pod,
 * and that access already allows stopping every agent.
 */
function linkRoutes(parts: LinkParts): PrivateRoutes {
  return {
    actions: {
      [LINKS_PATH]: (query) => makeLink(query.get('request') ?? '', parts).catch(toDenied),
      [REVOKE_PATH]: async (query) => {
        await parts.passes.revokeAll();
        parts.log.info('revoked all web UI links and sign-ins', { name: query.get('by') ?? '' });
        return {};
      },
    },
  };
}

function toDenied(error: unknown): LinkReply {
  if (error instanceof Problem) return { kind: 'denied', detail: error.message };
  throw error;
}

async function makeLink(request: string, parts: LinkParts): Promise<Link> {
  const pass = toPass(request, parts.clock.wallMs());
  const { name, maker, scope, untilMs } = pass;
  const { reads, acts } = await parts.rights.of(maker, scope);
  demand(reads, 'list', pass);
  if (scope.mayAct) demand(acts, 'update', pass);
  const unknown = scope.namespaces?.find((each) => !parts.namespaces().includes(each));
  if (unknown !== undefined) throw new Problem('NOT_FOUND', `namespace "${unknown}" not found`);
  const token = await parts.passes.seal(pass);
  const value = JSON.stringify({ until: new Date(untilMs), ...scope });
  parts.log.info('created a web UI link', { name, value });
  return { kind: 'made', token, name, untilMs, url: parts.url?.href ?? null };
}

function toPass(request: string, wallMs: number): LinkPass {
  const { namespaces, mayAct, lastsMs, holder, ...rest } = parseJsonMap(request);
  const maker = readClusterUser(rest.maker);
  if (maker === undefined)
    throw new Problem('INVALID', 'the request does not identify the creator of the link');
  if (typeof lastsMs !== 'number' || lastsMs <= 0 || lastsMs > MAX_LINK_MS)
    throw new Problem('INVALID', 'a link may be valid for at most 7 days');
  const who = typeof holder === 'string' ? toPrintable(holder, MAX_HOLDER_LENGTH) : '';
  const link = `link ${randomBytes(3).toString('hex')} of ${maker.username}`;
  const scope = {
    namespaces: namespaces === undefined ? undefined : listOf(namespaces).map(String),
    mayAct: mayAct === true,
  };
  return {
    kind: 'link',
    name: who === '' ? link : `${who} (${link})`,
    maker,
    scope,
    untilMs: wallMs + lastsMs,
  };
}

/**
 * Checks that the link's creator has the permission in every namespace that the link lists. If it lists none, one
 * namespace is enough. Throws a Problem (FORBIDDEN) if the check fails.
 */
function demand(reach: NamespaceScope, verb: string, { maker, scope }: LinkPass): void {
  if (reach === 'all') return;
  const lacking = scope.namespaces?.find((each) => !reach.has(each));
  if (lacking === undefined && reach.size > 0) return;
  const where = lacking === undefined ? 'any namespace' : `the namespace "${lacking}"`;
  throw new Problem(
    'FORBIDDEN',
    `${maker.username} may not ${verb} ratelimitpolicies in ${where}, and a link cannot grant more permissions than its creator has`,
  );
}
