// Queries all control replicas and merges their views into one view of the control plane.

import { isMap } from '../../core/common/plain-value.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import type { KeyView } from '../../core/view/limit-view.ts';
import { getView } from '../../lib/admin/view-client.ts';
import type { ControlView } from '../../operator/control-view.ts';
import type { LeaseView, SharesView, ShareView } from '../../operator/shares-view.ts';
import { LONG_MS, longMissing } from './missing-sidecars.ts';

type ReplicaViews = { readonly control: ControlView; readonly shares: SharesView };

/** One row of the table of replicas. */
export type ReplicaRow = ControlView['replicas'][number] & {
  /** Whether the replica responded. If not, the limits that it owns are unknown. */
  readonly answers: boolean;
  /** The number of shards that the replica serves. For an unavailable replica, the number of shards that it owns. */
  readonly shards: number;
  /** The number of connected sidecars; undefined if the replica is unavailable. */
  readonly sidecars: number | undefined;
};

/** A sidecar that disconnected without shutting down. */
export type MissingRow = {
  readonly sidecar: string;
  readonly missingMs: number;
  /** The replicas that report the sidecar as missing. */
  readonly replicas: readonly string[];
  /**
   * Whether the missing sidecar has kept shares of a limit for a minute or more. If the sidecar is dead, `flyball
   * forget` frees the shares.
   */
  readonly isHolding: boolean;
};

export type ControlPlaneView = Pick<SharesView, 'clusters' | 'omittedClusters' | 'awaited'> & {
  /** The revision of the active policies; 0 before the first one. */
  readonly revision: number;
  readonly replicas: readonly ReplicaRow[];
  /** The replicas that cannot reach etcd. `silentMs` is the duration of the outage. */
  readonly withoutEtcd: readonly { readonly replica: string; readonly silentMs: number }[];
  /** The number of shards that no replica serves. */
  readonly ownerless: number;
  readonly missing: readonly MissingRow[];
  /** Sorted by usage, highest first. */
  readonly limits: readonly (KeyView & { readonly owner: string })[];
  readonly omittedKeys: number;
  readonly shares: readonly ShareView[];
  readonly omittedShares: number;
  readonly leases: readonly LeaseView[];
  readonly omittedLeases: number;
};

/**
 * Queries the replicas at these addresses, and then their peers on this machine. A replica serves its views only on its
 * own machine. Resolves to undefined if no replica responds. Never rejects.
 */
export async function fetchControlPlane(given: readonly URL[]): Promise<ControlPlaneView | undefined> {
  const first = await fetchAll(given);
  const known = new Set(first.map(({ control }) => control.replica));
  const others = membersOf(first).filter(({ name }) => !known.has(name));
  const second = await fetchAll(others.map(({ healthPort }) => new URL(`http://127.0.0.1:${healthPort}`)));
  const responses = new Map([...first, ...second].map((response) => [response.control.replica, response]));
  return responses.size === 0 ? undefined : toControlPlaneView([...responses.values()]);
}

/** Merges the views of several replicas. */
export function toControlPlaneView(responses: readonly ReplicaViews[]): ControlPlaneView {
  const replicas = membersOf(responses).map((member) => toReplica(member, responses));
  // Ignore replicas that serve no shard. They receive no reports, so their data is stale and would make every sidecar
  // look disconnected.
  const owners = responses.filter(({ control }) => control.shards.some(({ state }) => state === 'serving'));
  const views = owners.map(({ shares }) => shares);
  const controls = responses.map(({ control }) => control);
  const sum = (count: (view: SharesView) => number): number =>
    views.reduce((total, view) => total + count(view), 0);
  return {
    revision: Math.max(...responses.map(({ control }) => control.policies?.revision ?? 0)),
    replicas,
    withoutEtcd: controls.flatMap(({ replica, storeSilentMs: silentMs }) =>
      silentMs === undefined ? [] : { replica, silentMs },
    ),
    ownerless: Math.max(0, SHARDS - replicas.reduce((total, { shards }) => total + shards, 0)),
    // Include sidecars that have been missing for a long time, because an owner reserves a fallback allowance even for
    // a sidecar that it has never seen.
    missing: missingAt(controls, new Set([...views.flatMap(staleHolders), ...longMissing(controls).keys()])),
    limits: owners
      .flatMap(({ control, shares }) => shares.limits.map((limit) => ({ ...limit, owner: control.replica })))
      .sort((a, b) => b.usedPercent - a.usedPercent),
    omittedKeys: sum(({ omittedKeys }) => omittedKeys),
    shares: views
      .flatMap(({ shares }) => shares)
      .sort((a, b) => b.running + b.waiting - a.running - a.waiting),
    omittedShares: sum(({ omittedShares }) => omittedShares),
    leases: views.flatMap(({ leases }) => leases).sort((a, b) => b.perSecond - a.perSecond),
    omittedLeases: sum(({ omittedLeases }) => omittedLeases),
    ...(views.some(({ clusters }) => clusters !== undefined) && {
      clusters: views.flatMap(({ clusters = [] }) => clusters),
      omittedClusters: sum(({ omittedClusters = 0 }) => omittedClusters),
      awaited: [...new Set(views.flatMap(({ awaited = [] }) => awaited))].sort(),
    }),
  };
}

async function fetchAll(addresses: readonly URL[]): Promise<ReplicaViews[]> {
  return (await Promise.all(addresses.map(fetchReplica))).flatMap((response) => response ?? []);
}

async function fetchReplica(address: URL): Promise<ReplicaViews | undefined> {
  const [control, shares] = await Promise.all([
    getView(address, '/v1/control'),
    getView(address, '/v1/shares'),
  ]);
  if (control.kind !== 'answered' || shares.kind !== 'answered') return undefined;
  if (!isControlView(control.body) || !isSharesView(shares.body)) return undefined;
  return { control: control.body, shares: shares.body };
}

/** Checks just enough of the body to identify it as a replica's response. The other fields are not validated. */
function isControlView(body: unknown): body is ControlView {
  return isMap(body) && typeof body.replica === 'string' && Array.isArray(body.replicas);
}

function isSharesView(body: unknown): body is SharesView {
  return isMap(body) && Array.isArray(body.limits) && Array.isArray(body.leases);
}

/** All replicas that any of the views lists. */
function membersOf(responses: readonly ReplicaViews[]): ControlView['replicas'] {
  const members = responses.flatMap(({ control }) => control.replicas);
  return [...new Map(members.map((member) => [member.name, member])).values()];
}

/**
 * Builds a replica's row. The shards come from the replica's own view, or from another replica's view if this one is
 * unavailable.
 */
function toReplica(member: ControlView['replicas'][number], responses: readonly ReplicaViews[]): ReplicaRow {
  const own = responses.find(({ control }) => control.replica === member.name)?.control;
  const shards = (own ?? responses[0]?.control)?.shards ?? [];
  const isServed = (state: string | undefined): boolean => own === undefined || state === 'serving';
  return {
    ...member,
    answers: own !== undefined,
    shards: shards.filter(({ owner, state }) => owner === member.name && isServed(state)).length,
    sidecars: own?.sidecars.length,
  };
}

/** Returns one row per missing sidecar, sorted by how long it has been missing, longest first. */
function missingAt(controls: readonly ControlView[], holders: ReadonlySet<string>): MissingRow[] {
  const rows = new Map<string, MissingRow>();
  for (const { replica, missing } of controls) {
    for (const { namespace, name, missingMs } of missing) {
      const sidecar = `${namespace}/${name}`;
      const known = rows.get(sidecar);
      const replicas = [...(known?.replicas ?? []), replica];
      const longestMs = Math.max(missingMs, known?.missingMs ?? 0);
      const isHolding = longestMs >= LONG_MS && holders.has(sidecar);
      rows.set(sidecar, { sidecar, missingMs: longestMs, replicas, isHolding });
    }
  }
  return [...rows.values()].sort((a, b) => b.missingMs - a.missingMs);
}

/**
 * Returns the sidecars that still have slots or shares but have not reported for LONG_MS. A live sidecar may have the
 * same name as one of them.
 */
function staleHolders({ shares, leases }: SharesView): string[] {
  const holders = [
    ...shares.filter(({ running }) => running > 0),
    ...leases.filter(({ perSecond, burst }) => perSecond + burst > 0),
  ];
  return holders.filter(({ silentMs }) => silentMs >= LONG_MS).map(({ sidecar }) => sidecar);
}
