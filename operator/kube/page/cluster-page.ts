// Wires up the web page of an operator: access control and links.

import type { Log } from '../../../runtime/log.ts';
import type { ReplicaPage } from '../../page/replica-page.ts';
import { ClusterAccess } from './cluster-access.ts';
import { linkRoutes } from './link-routes.ts';
import type { ClusterPageSettings } from './page-settings.ts';
import { Passes, type PassesOptions } from './passes.ts';
import { TokenUsers } from './token-users.ts';
import { UserRights, type UserRightsOptions } from './user-rights.ts';

export type ClusterPageParts = PassesOptions & UserRightsOptions & { readonly log: Log };

/** Undefined if the settings give the page no address. */
export function createClusterPage(
  { page: address, pageUrl: url }: ClusterPageSettings,
  parts: ClusterPageParts,
): ReplicaPage | undefined {
  if (address === undefined) return undefined;
  const shared = { ...parts, url, passes: new Passes(parts), rights: new UserRights(parts) };
  const access = new ClusterAccess({ ...shared, users: new TokenUsers(parts.client, parts.clock) });
  return { address, access, routes: linkRoutes(shared) };
}
