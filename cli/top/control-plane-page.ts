// Renders the control plane for `top`: its problems, the usage of shared limits, and the share of each sidecar.

import { UNITS } from '../../core/call/unit.ts';
import { limitLabel } from '../../core/denial/denial.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import type { KeyView } from '../../core/view/limit-view.ts';
import type { LeaseView, ShareView } from '../../operator/shares-view.ts';
import { type OutputStyle, PLAIN } from '../command/output-style.ts';
import { boundOf, keyOf, limitRows } from '../machine/top-page.ts';
import { type TableShape, tableLines } from '../terminal/table.ts';
import type { ControlPlaneView, ReplicaRow } from './control-plane-view.ts';
import { forgetCommand } from './missing-sidecars.ts';

const REPLICAS: TableShape = { head: ['replica', 'address', 'shards', 'sidecars'], words: 2 };
const LIMITS: TableShape = {
  head: ['limit', 'unit', 'key', 'owner', 'used', 'left', 'resets', 'used/s'],
  words: 4,
};
const HOLDERS: TableShape = {
  head: ['sidecar', 'limit', 'unit', 'key', 'open', 'waiting', 'leased/s', 'burst', 'wanted/s', 'last seen'],
  words: 4,
};
const CLUSTERS: TableShape = {
  head: ['cluster', 'limit', 'unit', 'key', 'spent', 'held', 'last seen'],
  words: 4,
};

/** Maximum rows of a table, so that each table fits on one screen. */
const MAX_ROWS = 15;

/**
 * After this time without a report, a sidecar counts as disconnected. A sidecar with open calls reports every second,
 * and a sidecar with a share every 10 s.
 */
const DISCONNECTED_MS = { calls: 3_000, share: 12_000 };

/**
 * Renders the page. `control` is the address to use in suggested `flyball forget` commands. It is undefined in
 * Kubernetes.
 */
export function controlPlanePage(view: ControlPlaneView, control?: URL, style = PLAIN): string[] {
  const { revision, replicas, ownerless } = view;
  return [
    ...etcdLines(view),
    `flyball control plane, revision ${revision}`,
    ...problemLines(view, control),
    '',
    ...table(REPLICAS, replicas.map(replicaCells), [0, 'replicas'], style),
    ...(ownerless === SHARDS ? [] : limitLines(view, style)),
  ];
}

/** Returns a warning line if etcd is unavailable. The line is shown first, because it explains all other problems. */
function etcdLines({ withoutEtcd, ownerless }: ControlPlaneView): string[] {
  if (withoutEtcd.length === 0) return [];
  const time = toSeconds(Math.min(...withoutEtcd.map(({ silentMs }) => silentMs)));
  if (ownerless === SHARDS)
    return [`etcd has not responded for ${time}: shared limits have no owner until it recovers`];
  const names = withoutEtcd.map(({ replica }) => replica).join(', ');
  return [`etcd has not responded to ${names} for ${time}: a replica cannot own shared limits without etcd`];
}

/** The tables of shared limits and of the sidecars' shares, as the owners report them. */
function limitLines(view: ControlPlaneView, style: OutputStyle): string[] {
  const { limits, omittedKeys } = view;
  return [
    '',
    ...(limits.length === 0
      ? ['No shared limits are active.']
      : table(LIMITS, sharedLimitRows(limits), [omittedKeys, 'keys with lower usage'], style)),
    '',
    ...(view.clusters === undefined ? holderLines(view, style) : clusterLines(view, style)),
  ];
}

function holderLines(view: ControlPlaneView, style: OutputStyle): string[] {
  const holders = holderRows(view);
  return holders.length === 0
    ? ['No calls are in flight under these limits, and no shares are leased to sidecars.']
    : table(HOLDERS, holders, [view.omittedShares + view.omittedLeases, 'smaller shares'], style);
}

/** Renders the table of clusters. A hub shows this table instead of the table of sidecars. */
function clusterLines(
  { clusters = [], omittedClusters = 0 }: ControlPlaneView,
  style: OutputStyle,
): string[] {
  if (clusters.length === 0) return ['No cluster has leased from a budget.'];
  const rows = clusters.map((row) => [
    ...nameCells({ ...row, sidecar: row.cluster }),
    ...[keyOf(row), amountCell(row, row.spent), amountCell(row, row.held), toLastSeen(row.silentMs, 'share')],
  ]);
  return table(CLUSTERS, rows, [omittedClusters, 'more (use --json to list all)'], style);
}

function table(
  shape: TableShape,
  rows: readonly (readonly string[])[],
  [omitted, what]: readonly [omitted: number, what: string],
  style: OutputStyle,
): string[] {
  const left = omitted + Math.max(0, rows.length - MAX_ROWS);
  const lines = tableLines(shape, rows.slice(0, MAX_ROWS), style);
  return left === 0 ? lines : [...lines, `and ${left} ${what}`];
}

/** One line for each unavailable replica, for shards without an owner, and for each disconnected sidecar. */
function problemLines(
  { replicas, ownerless, missing, awaited = [] }: ControlPlaneView,
  control: URL | undefined,
): string[] {
  const unavailable = replicas.filter(({ answers }) => !answers);
  return [
    ...unavailable.map(
      ({ name, healthPort }) =>
        `${name} is not responding, so its limits are not shown. If it runs on another machine, forward its port ${healthPort} and add that address to --control`,
    ),
    ...(ownerless === 0
      ? []
      : [
          `${ownerless} of ${SHARDS} shards have no owner: sidecars use their fallback allowances for these limits`,
        ]),
    ...awaited.map(
      (cluster) =>
        `the hub grants no leases until ${cluster} reports its usage. If that cluster no longer exists, remove it from --clusters`,
    ),
    ...missing.slice(0, MAX_ROWS).map(({ sidecar, replicas: reporters, missingMs, isHolding }) => {
      const line = `${sidecar} has been disconnected from ${reporters.join(', ')} for ${toSeconds(missingMs)}`;
      const fix =
        control === undefined
          ? 'kubectl flyball doctor shows how to release them'
          : forgetCommand(sidecar, control.origin);
      return isHolding ? `${line}, and still has leased shares. If it is dead: ${fix}` : line;
    }),
  ];
}

function replicaCells({ name, address, answers, shards, sidecars }: ReplicaRow): string[] {
  return [name, address, String(shards), answers ? String(sidecars) : '?'];
}

function sharedLimitRows(limits: ControlPlaneView['limits']): string[][] {
  const rows = limitRows(limits);
  return limits.map((limit, at) => [...(rows[at] ?? []).toSpliced(3, 0, limit.owner), rateOf(limit)]);
}

/** Formats the usage rate of a key. A concurrency limit has none. */
function rateOf({ windowSeconds, period, usedPerSecond = 0 }: KeyView): string {
  return windowSeconds === 0 && period === undefined ? '-' : String(usedPerSecond);
}

/**
 * Builds the table rows for leases and shares. Leases come first, because leased units are unavailable to other
 * sidecars. A lease's row includes call counts only if the limit has no keys, because calls are counted per limit, not
 * per key.
 */
function holderRows({ shares, leases }: ControlPlaneView): string[][] {
  const callsByHolder = Map.groupBy(shares, holderOf);
  const leaseRows = leases.map((lease) => {
    const calls = Object.keys(lease.key).length > 0 ? undefined : callsByHolder.get(holderOf(lease))?.pop();
    const lastSeen = toLastSeen(lease.silentMs, calls === undefined ? 'share' : 'calls');
    return [...nameCells(lease), keyOf(lease), ...callCells(calls), ...leaseCells(lease), lastSeen];
  });
  const callRows = shares
    .filter((calls) => callsByHolder.get(holderOf(calls))?.includes(calls))
    .map((calls) => [
      ...nameCells(calls),
      'all',
      ...callCells(calls),
      '',
      '',
      '',
      toLastSeen(calls.silentMs, 'calls'),
    ]);
  return [...leaseRows, ...callRows];
}

/**
 * Returns a grouping key for the sidecar that has a lease or share. The key includes whether the sidecar reported
 * recently, because a restarted sidecar has the same name as its dead predecessor.
 */
function holderOf(leased: LeaseView | ShareView): string {
  return JSON.stringify([...nameCells(leased), leased.silentMs < DISCONNECTED_MS.calls]);
}

function nameCells({
  sidecar,
  policy,
  limit,
  bound,
}: Pick<ShareView, 'sidecar' | 'policy' | 'limit' | 'bound'>): string[] {
  return [sidecar, limitLabel(policy, limit), boundOf(bound)];
}

function callCells(calls: ShareView | undefined): string[] {
  return calls === undefined ? ['', ''] : [String(calls.running), String(calls.waiting)];
}

/** Converts from the owner's internal steps (such as microdollars) to the limit's unit. */
function amountCell({ bound }: Pick<LeaseView, 'bound'>, steps: number): string {
  return String(toAmountOf(UNITS.find((each) => each === bound.unit) ?? 'Requests', Math.round(steps)));
}

function leaseCells(lease: LeaseView): string[] {
  const isWhole = amountCell(lease, 1) === '1';
  const rate = (steps: number): string => (isWhole ? steps.toFixed(1) : amountCell(lease, steps));
  return [rate(lease.perSecond), amountCell(lease, lease.burst), rate(lease.wantedPerSecond)];
}

function toLastSeen(silentMs: number, has: keyof typeof DISCONNECTED_MS): string {
  return silentMs < DISCONNECTED_MS[has] ? '-' : toSeconds(silentMs);
}

function toSeconds(ms: number): string {
  return `${Math.round(ms / 1_000)} s`;
}
