// Logs the priority that the policies give to this sidecar.

import type { Priorities } from '../../core/policy/priority.ts';
import type { Log } from '../../runtime/log.ts';

/** Logs one line if a priority has changed. */
export function logPriorities(log: Log, before: Priorities, { namespace, cluster }: Priorities): void {
  if (namespace === before.namespace && cluster === before.cluster) return;
  log.info('priority changed', { priority: namespace, clusterPriority: cluster });
}
