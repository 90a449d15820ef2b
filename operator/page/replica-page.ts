// Serves a replica's web UI.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { PrivateRoutes } from '../../lib/runtime/health-server.ts';
import type { Lifecycle } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { HostPort } from '../../lib/runtime/setting-parsers.ts';
import type { PageAccess } from '../../web/server/access.ts';
import { createPageServer } from '../../web/server/page-server.ts';
import type { PageSource } from '../../web/server/page-source.ts';

export type ReplicaPage = {
  readonly address: HostPort;
  /** If true and the port is taken, any free port is used. */
  readonly mayMove?: boolean;
  readonly access: PageAccess;
  /** Routes that the web UI adds to the health port. */
  readonly routes?: PrivateRoutes;
};

const CLOSE_GRACE_MS = 1_000;

/**
 * Serves the web UI, and resolves to its port, or to undefined if it is disabled.
 *
 * @throws Problem (UNAVAILABLE) if it cannot listen.
 */
export async function servePage(
  { page, clock, log }: { readonly clock: Clock; readonly page?: ReplicaPage | undefined; readonly log: Log },
  source: PageSource,
  lifecycle: Lifecycle,
): Promise<number | undefined> {
  if (page === undefined) return undefined;
  const options = { ...page.address, access: page.access, source, clock, log };
  const server = await createPageServer(options).catch((error: unknown) => {
    if (page.mayMove !== true) throw error;
    return createPageServer({ ...options, port: 0 });
  });
  lifecycle.onStop('page', () => server.close(CLOSE_GRACE_MS), CLOSE_GRACE_MS);
  return server.port;
}
