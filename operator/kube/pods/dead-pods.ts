// Finds sidecars whose pods were deleted or have ended, so that their leases can be released immediately. A
// force-deleted pod may still be running. So a deletion counts only if the pod's node is Ready or no longer exists.

import { mapOf } from '../../../core/common/plain-value.ts';
import { nameOf, type SidecarIdentity } from '../../sidecars/sidecar-hello.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import { conditionOf } from '../api/resource.ts';
import { type AgentPod, readAgentPod } from './agent-pod.ts';

/** Identifies a sidecar and its pod. */
type Sidecar = Pick<SidecarIdentity, 'instance' | 'namespace' | 'name' | 'podUid' | 'node'>;

/** The maximum number of concurrent requests. */
const MAX_REQUESTS = 50;

/**
 * Returns the instance ids of dead sidecars. `pods` is the watch cache, by `NAMESPACE/NAME`. A new pod may not be in it
 * yet, so each missing pod is checked at the API server.
 *
 * @throws If an API request fails.
 */
export async function findDead(
  client: Pick<ApiClient, 'send'>,
  sidecars: readonly Sidecar[],
  pods: ReadonlyMap<string, AgentPod>,
): Promise<readonly string[]> {
  const missing = sidecars.filter((sidecar) => !runsIn(sidecar, pods.get(nameOf(sidecar))));
  const nodes = new Set(missing.flatMap(({ node }) => node ?? []));
  const lost = new Set(await filterInBatches([...nodes], (node) => isLost(client, node)));
  const certain = missing.filter(({ node }) => node === undefined || !lost.has(node));
  const dead = await filterInBatches(certain, (sidecar) => isGone(client, sidecar));
  return dead.map(({ instance }) => instance);
}

async function filterInBatches<Item>(
  items: readonly Item[],
  isWanted: (item: Item) => Promise<boolean>,
): Promise<readonly Item[]> {
  const verdicts: boolean[] = [];
  for (let at = 0; at < items.length; at += MAX_REQUESTS)
    verdicts.push(...(await Promise.all(items.slice(at, at + MAX_REQUESTS).map(isWanted))));
  return items.filter((_, at) => verdicts[at]);
}

/**
 * Whether the sidecar still runs in this pod. Compares the uid, because another pod may have reused the name. Replicas
 * of early versions registered no uid.
 */
function runsIn({ podUid = '' }: Sidecar, pod: AgentPod | undefined): boolean {
  return pod?.hasEnded === false && (podUid === '' || podUid === pod.uid);
}

async function isGone(client: Pick<ApiClient, 'send'>, sidecar: Sidecar): Promise<boolean> {
  const { namespace, name } = sidecar;
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
  const pod = await client.send({ method: 'GET', path }).catch(undefinedIfAbsent);
  return !runsIn(sidecar, pod && readAgentPod(pod));
}

/** True if the node exists and is not Ready. Its containers may keep running even after their pods were deleted. */
async function isLost(client: Pick<ApiClient, 'send'>, name: string): Promise<boolean> {
  const node = await client.send({ method: 'GET', path: `/api/v1/nodes/${name}` }).catch(undefinedIfAbsent);
  return node !== undefined && conditionOf(mapOf(node.status), 'Ready').status !== 'True';
}
