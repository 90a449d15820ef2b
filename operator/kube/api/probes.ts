// The operator's readiness check for the API server, and its probes during startup.

import type { Clock } from '../../../lib/runtime/clock.ts';
import { createHealthServer, type ReadinessCheck } from '../../../lib/runtime/health-server.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { HostPort } from '../../../lib/runtime/setting-parsers.ts';
import type { ResourceWatcher } from './resource-watcher.ts';

const UNKNOWN = { name: 'cluster', ok: false, detail: 'pods and policies have not been listed yet' };
const STALE =
  'no updates from the API server for several minutes, so pod and policy changes may have been missed: see the log for details';

/** Returns the readiness check for the API server, which passes while every watch is synced and none is stale. */
export function checkCluster(
  watches: readonly Pick<ResourceWatcher<unknown>, 'isSynced' | 'isStale'>[],
): ReadinessCheck {
  if (!watches.every(({ isSynced }) => isSynced)) return UNKNOWN;
  const ok = !watches.some(({ isStale }) => isStale);
  return { name: 'cluster', ok, detail: ok ? 'pods and policies are synced' : STALE };
}

/**
 * Answers probes with "alive, not ready" until the replica takes over the health port. This keeps kubelet from
 * restarting an operator that is waiting for a busy API server. Resolves to a function that frees the port.
 *
 * @throws The same errors as `createHealthServer`.
 */
export async function serveStartProbes(
  health: HostPort,
  { clock, log, lifecycle }: { readonly clock: Clock; readonly log: Log; readonly lifecycle: Lifecycle },
): Promise<() => Promise<void>> {
  const server = await createHealthServer({
    ...health,
    clock,
    readiness: () => [UNKNOWN],
    scrape: async () => '',
    onError: (error) => log.warn('the health server failed', { error }),
  });
  lifecycle.onStop('startup probes', () => server.close(0), 1_000);
  return () => server.close(0);
}
