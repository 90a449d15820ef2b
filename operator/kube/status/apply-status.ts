// Writes the status of one policy.

import { API_VERSION } from '../../../core/policy/description.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { POLICY_PLURALS, type PolicyResource } from '../policies/policy-resource.ts';

/**
 * Replaces the status that operators wrote before.
 *
 * @throws The API server's error: NOT_FOUND or CONFLICT if the policy no longer exists, and CONFLICT if it is no longer
 * at the given `resourceVersion`.
 */
export async function applyStatus(
  client: Pick<ApiClient, 'apply'>,
  { kind, namespace, name, uid }: PolicyResource,
  status: Resource,
  resourceVersion?: string,
): Promise<void> {
  const place = namespace === undefined ? '' : `namespaces/${namespace}/`;
  const path = `/apis/${API_VERSION}/${place}${POLICY_PLURALS[kind]}/${name}/status`;
  // Include the uid, so that this cannot overwrite the status of a policy that was recreated under the same name.
  const metadata = { name, uid, resourceVersion, ...(namespace !== undefined && { namespace }) };
  await client.apply(path, { apiVersion: API_VERSION, kind, metadata, status });
}
