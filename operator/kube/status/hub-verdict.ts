// Computes the `Enforced` condition for a policy that cannot lease its budgets from the hub.

import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { Policy } from '../../../core/policy/policy.ts';

/** The cluster's link to its hub. */
export type HubView = {
  readonly url: string;
  /** The cause of the failure, for each shard that cannot lease from the hub. */
  readonly problems: ReadonlyMap<number, string>;
};

type HubVerdict = {
  readonly status: 'False';
  readonly reason: 'HubMissing' | 'HubUnreachable';
  readonly message: string;
};

const HUB_MISSING: HubVerdict = {
  status: 'False',
  reason: 'HubMissing',
  message:
    'this cluster has no hub, so calls under budgets with scope AllClusters are denied. Set the chart value hub.url, or remove the scope',
};

/**
 * Returns the `Enforced` condition for a hub problem, or undefined if the policy needs no hub or can reach it. `hub` is
 * undefined if the cluster has none.
 */
export function toHubVerdict(
  { namespace, name, limits }: Policy,
  hub: HubView | undefined,
): HubVerdict | undefined {
  if (!limits.some(({ spansClusters, mode }) => spansClusters && mode === 'Enforce')) return undefined;
  if (hub === undefined) return HUB_MISSING;
  const problem = hub.problems.get(shardOf({ namespace, policy: name }));
  if (problem === undefined) return undefined;
  return {
    status: 'False',
    reason: 'HubUnreachable',
    message: `failed to draw from the hub ${hub.url}: ${problem}. Calls under budgets with scope AllClusters are denied once this cluster has spent the amount that it has leased`,
  };
}
