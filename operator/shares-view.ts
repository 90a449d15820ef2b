// The response to `GET /v1/shares`: the usage of the limits that this replica owns, and what each sidecar holds.

import type { SidecarAtOwner } from '../core/lease/owner/shard-owner.ts';
import type { LeasedShare } from '../core/lease/owner/shard-shares.ts';
import type { LimitRule } from '../core/policy/plan.ts';
import { toKeyByPart } from '../core/view/limit-status.ts';
import {
  type LimitsSource,
  type LimitView,
  type MostUsed,
  toAllLimits,
  toView,
} from '../core/view/limit-view.ts';
import type { LedgerState } from './shards/owned-shard.ts';

/** The unit and the window or period, which distinguish the rates of one limit. */
export type ShareBound = Pick<LimitView, 'unit' | 'windowSeconds' | 'period'>;

/** The calls of one sidecar under one limit. */
export type ShareView = {
  /** NAMESPACE/NAME, or the instance id if the name is unknown. */
  readonly sidecar: string;
  readonly policy: string;
  readonly limit: string;
  readonly bound: ShareBound;
  /** Calls that were granted and are still running. */
  readonly running: number;
  /** Calls that wait for the owner's decision. */
  readonly waiting: number;
  /** Time since the sidecar's last report. */
  readonly silentMs: number;
};

/**
 * One sidecar's leased share of a limit, for one key. Within this share, the sidecar allows calls without a reserve
 * request.
 */
export type LeaseView = {
  readonly sidecar: string;
  readonly policy: string;
  readonly limit: string;
  readonly bound: ShareBound;
  readonly key: Readonly<Record<string, string>>;
  /**
   * Refill rate and capacity of the share, in the owner's base units, such as millionths of a dollar. Both are 0 if the
   * sidecar reserves each call at the owner.
   */
  readonly perSecond: number;
  readonly burst: number;
  /** The recent demand of its agents. */
  readonly wantedPerSecond: number;
  /** Time since the sidecar's last report. More than 10 s means that it is disconnected, frozen or dead. */
  readonly silentMs: number;
};

/** One cluster's last reported usage for one budget key, in base units. */
export type ClusterSpendView = Pick<LeaseView, 'policy' | 'limit' | 'bound' | 'key' | 'silentMs'> & {
  readonly cluster: string;
  readonly spent: number;
  /** The amount that is leased to the cluster and not yet spent. */
  readonly held: number;
};

export type SharesView = MostUsed & {
  /** The calls of each sidecar, sorted by number of calls, descending. */
  readonly shares: readonly ShareView[];
  readonly omittedShares: number;
  /** The leased shares, sorted by size, descending. */
  readonly leases: readonly LeaseView[];
  readonly omittedLeases: number;
  /** The spend of each cluster, in descending order. Set only on a hub. */
  readonly clusters?: readonly ClusterSpendView[];
  readonly omittedClusters?: number;
  /** The clusters that must report before the hub grants new leases. Set only on a hub. */
  readonly awaited?: readonly string[];
};

/** The data source for the view. */
export type SharesSource = LimitsSource & {
  readonly holders: readonly SidecarAtOwner[];
  readonly leasedShares: readonly LeasedShare[];
  /** The per-cluster accounting; undefined unless this is a hub. */
  readonly ledgers?: readonly LedgerState[] | undefined;
  /** The display name of a sidecar. */
  nameOf(instance: string): string;
};

/** The maximum number of shares, and of leases, to show. */
const MAX_SHARES = 1_000;

/** Builds the view. It omits rules that are no longer active. */
export function toSharesView(source: SharesSource): SharesView {
  const rules = new Map(source.rules.map((rule) => [rule.id, rule]));
  const shares = source.holders.flatMap((holder) => toShares(holder, rules, source.nameOf(holder.sidecar)));
  shares.sort((a, b) => b.running + b.waiting - a.running - a.waiting);
  const leasedShares = source.leasedShares.filter(({ rule }) => rules.has(rule.id));
  const leases = leasedShares.map((part) => toLease(part, source.nameOf(part.sidecar)));
  leases.sort((a, b) => b.perSecond - a.perSecond || b.wantedPerSecond - a.wantedPerSecond);
  return {
    ...toAllLimits(source),
    shares: shares.slice(0, MAX_SHARES),
    omittedShares: Math.max(0, shares.length - MAX_SHARES),
    leases: leases.slice(0, MAX_SHARES),
    omittedLeases: Math.max(0, leases.length - MAX_SHARES),
    ...(source.ledgers && toClusters(source.ledgers)),
  };
}

function toClusters(
  ledgers: readonly LedgerState[],
): Pick<SharesView, 'clusters' | 'omittedClusters' | 'awaited'> {
  const all = ledgers.flatMap(({ spend }) => spend).sort((a, b) => b.spent - a.spent);
  return {
    clusters: all.slice(0, MAX_SHARES).map(({ cluster, rule, key, spent, held, silentMs }) => ({
      cluster,
      ...namesOf(rule),
      key: toKeyByPart(rule, key),
      spent,
      held,
      silentMs,
    })),
    omittedClusters: Math.max(0, all.length - MAX_SHARES),
    awaited: [...new Set(ledgers.flatMap(({ awaited }) => awaited.map(([cluster]) => cluster)))],
  };
}

function toLease({ rule, key, part, demandMilliPerS, silentMs }: LeasedShare, sidecar: string): LeaseView {
  return {
    sidecar,
    ...namesOf(rule),
    key: toKeyByPart(rule, key),
    perSecond: part.milliPerS / 1_000,
    burst: part.burst,
    wantedPerSecond: demandMilliPerS / 1_000,
    silentMs,
  };
}

function toShares(
  { counts, silentMs }: SidecarAtOwner,
  rules: ReadonlyMap<string, LimitRule>,
  sidecar: string,
): ShareView[] {
  return [...counts].flatMap(([id, count]) => {
    const rule = rules.get(id);
    if (rule === undefined) return [];
    return [{ sidecar, ...namesOf(rule), ...count, silentMs }];
  });
}

function namesOf(rule: LimitRule): Pick<ShareView, 'policy' | 'limit' | 'bound'> {
  const { policy, limit, unit, windowSeconds, period } = toView(rule, undefined, undefined);
  return { policy, limit, bound: { unit, windowSeconds, ...(period !== undefined && { period }) } };
}
