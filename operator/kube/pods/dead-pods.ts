// Finds sidecars whose pods are gone or have ended: what they held is free at once. That a pod was deleted, perhaps by force, proves
// this only where its node is Ready or gone.

import { mapOf } from '../../../core/common/plain-value.ts';
import { toProblem } from '../../../runtime/problem.ts';
import { nameOf, type SidecarIdentity } from '../../sidecars/sidecar-hello.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import { conditionOf } from '../api/resource.ts';
import { type AgentPod, readAgentPod } from './agent-pod.ts';

/** A sidecar by its pod. */
type Sidecar = Pick<SidecarIdentity, 'instance' | 'namespace' | 'name' | 'podUid' | 'node'>;

/** Questions at a time. */
const MAX_ASKED = 50;

/**
 * Their instances. `pods`: those that are known, by `NAMESPACE/NAME`. A new one may not be known yet, and what it holds must not be given
 * to others; so the API server is asked for each that is missing. Rejects with its Problems.
 */
export async function findDead(
  client: Pick<ApiClient, 'send'>,
  sidecars: readonly Sidecar[],
  pods: ReadonlyMap<string, AgentPod>,
): Promise<readonly string[]> {
  const missing = sidecars.filter((sidecar) => !livesIn(sidecar, pods.get(nameOf(sidecar))));
  const nodes = new Set(missing.flatMap(({ node }) => node ?? []));
  const lost = new Set(await filterInTurn([...nodes], (node) => isLost(client, node)));
  const certain = missing.filter(({ node }) => node === undefined || !lost.has(node));
  const dead = await filterInTurn(certain, (sidecar) => isGone(client, sidecar));
  return dead.map(({ instance }) => instance);
}

async function filterInTurn<Item>(
  items: readonly Item[],
  isWanted: (item: Item) => Promise<boolean>,
): Promise<readonly Item[]> {
  const verdicts: boolean[] = [];
  for (let at = 0; at < items.length; at += MAX_ASKED)
    verdicts.push(...(await Promise.all(items.slice(at, at + MAX_ASKED).map(isWanted))));
  return items.filter((_, at) => verdicts[at]);
}

/** Another pod may have its name now. Another replica may be so old that it did not register which pod it was. */
function livesIn({ podUid = '' }: Sidecar, pod: AgentPod | undefined): boolean {
  return pod?.hasEnded === false && (podUid === '' || podUid === pod.uid);
}

async function isGone(client: Pick<ApiClient, 'send'>, sidecar: Sidecar): Promise<boolean> {
  const { namespace, name } = sidecar;
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
  const pod = await client.send({ method: 'GET', path }).catch(undefinedIfAbsent);
  return !livesIn(sidecar, pod && readAgentPod(pod));
}

/** The node exists and is not Ready: its containers may run on, whatever was deleted. */
async function isLost(client: Pick<ApiClient, 'send'>, name: string): Promise<boolean> {
  const node = await client.send({ method: 'GET', path: `/api/v1/nodes/${name}` }).catch((error: unknown) =>
    // The roles of earlier charts do not allow it.
    toProblem(error).code === 'FORBIDDEN' ? undefined : undefinedIfAbsent(error),
  );
  return node !== undefined && conditionOf(mapOf(node.status), 'Ready').status !== 'True';
}
