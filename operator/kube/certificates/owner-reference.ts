// Makes the operator's ClusterRole the owner of everything that the operator creates. Uninstalling the chart deletes
// the role, and Kubernetes then garbage-collects those objects in every namespace. No Flyball process has to run for
// that.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import type { OperatorSettings } from '../operator-settings.ts';
import { AUTHORITY_SECRET } from './certificates.ts';

const API = 'rbac.authorization.k8s.io/v1';

type Client = Pick<ApiClient, 'apply' | 'send'>;

/** An entry of `metadata.ownerReferences`. */
export type OwnerReference = Resource;

/**
 * Reads the owner reference of the operator's ClusterRole, which has the same name as the Service.
 *
 * @throws If an API request fails.
 */
export async function readOwner(client: Pick<ApiClient, 'send'>, name: string): Promise<OwnerReference> {
  const role = await client.send({ method: 'GET', path: `/apis/${API}/clusterroles/${name}` });
  return { apiVersion: API, kind: 'ClusterRole', name, uid: mapOf(role.metadata).uid };
}

/** Returns the names of the Secrets that operators create. */
export function secretsOf({ ownEtcd }: Pick<OperatorSettings, 'ownEtcd'>): readonly string[] {
  return ownEtcd === undefined ? [AUTHORITY_SECRET] : [AUTHORITY_SECRET, ownEtcd];
}

/**
 * Sets the owner of the Secrets. etcd's Secret is also owned by its StatefulSet, so it survives when the ClusterRole is
 * replaced. If it were deleted, a starting replica would create a CA that no running member trusts.
 *
 * @throws If an API request fails.
 */
export async function ownSecrets(
  client: Client,
  owner: OwnerReference,
  { namespace, ownEtcd }: Pick<OperatorSettings, 'namespace' | 'ownEtcd'>,
): Promise<void> {
  await ownSecret(client, { namespace, name: AUTHORITY_SECRET }, [owner]);
  if (ownEtcd === undefined) return;
  // Find the StatefulSet through its first pod, because the operator already has permission to read pods.
  const path = `/api/v1/namespaces/${namespace}/pods/${ownEtcd}-0`;
  const sets = ownersOf(await client.send({ method: 'GET', path }).catch(undefinedIfAbsent))
    .filter(({ kind }) => kind === 'StatefulSet')
    .map(({ apiVersion, kind, name, uid }) => ({ apiVersion, kind, name, uid }));
  await ownSecret(client, { namespace, name: ownEtcd }, [owner, ...sets]);
}

async function ownSecret(
  client: Client,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  owners: readonly OwnerReference[],
): Promise<void> {
  const path = `/api/v1/namespaces/${namespace}/secrets/${name}`;
  const secret = await client.send({ method: 'GET', path }).catch(undefinedIfAbsent);
  const present = ownersOf(secret).map(({ uid }) => uid);
  if (secret === undefined || owners.every(({ uid }) => present.includes(uid))) return;
  const metadata = { name, namespace, ownerReferences: owners };
  await client.apply(path, { apiVersion: 'v1', kind: 'Secret', metadata });
}

function ownersOf(resource: Resource | undefined): readonly OwnerReference[] {
  return listOf(mapOf(resource?.metadata).ownerReferences).map(mapOf);
}
