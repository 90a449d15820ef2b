// Connects to a cluster's admin API, using whichever transport the user's permissions allow.

import type { Admin } from '../../lib/admin/admin.ts';
import { adminClient } from '../../lib/admin/client.ts';
import { filteredAdmin } from '../../lib/admin/filtered-admin.ts';
import type { Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';
import { requestClient } from './request-client.ts';

/**
 * Calls `callback` once with an admin client, scoped to `namespace` if set. Prefers port forwarding, which needs no webhook
 * and works with every operator version.
 */
export function withClusterAdmin<Result>(
  kubectl: Kubectl,
  namespace: string | undefined,
  callback: (admin: Admin) => Promise<Result>,
): Promise<Result> {
  const shown = namespace === undefined ? 'all' : new Set([namespace]);
  const useShown = (admin: Admin): Promise<Result> => callback(filteredAdmin(admin, { reads: 'all', shown }));
  return withReadyOperator(
    kubectl,
    (health) => useShown(adminClient(health)),
    () => useShown(requestClient(kubectl, namespace)),
  );
}
