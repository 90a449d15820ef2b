// Identifies the installation of an operator by its cluster. Kubernetes has no cluster id, but the namespace
// kube-system cannot be deleted, so its uid serves as one.

import { mapOf } from '../../core/common/plain-value.ts';
import type { InstallationIdentity } from '../membership/installation-store.ts';
import { type ApiClient, undefinedIfAbsent } from './api/api-client.ts';

/**
 * Identifies the installation. `name` and `namespace` are the operator's.
 *
 * @throws If an API request fails.
 */
export async function readInstallation(
  client: Pick<ApiClient, 'send'>,
  { name, namespace }: { readonly name: string; readonly namespace: string },
): Promise<InstallationIdentity> {
  const { metadata } = await client.send({ method: 'GET', path: '/api/v1/namespaces/kube-system' });
  const isPod = async (replica: string): Promise<boolean> => {
    // The API server returns 400 for a name with a slash or a percent sign.
    if (!/^[a-z0-9][a-z0-9.-]*$/.test(replica)) return false;
    const path = `/api/v1/namespaces/${namespace}/pods/${replica}`;
    return (await client.send({ method: 'GET', path }).catch(undefinedIfAbsent)) !== undefined;
  };
  return {
    id: `cluster ${mapOf(metadata).uid}`,
    // The chart names each replica after its pod. An operator outside the cluster cannot recognize its peers.
    mayInclude: async (replicas) =>
      !(await isPod(name)) || (await Promise.all(replicas.map(isPod))).includes(true),
  };
}
