// Finds the reports that an owner with a backlog can skip. Skipping one is safe, because any report may be lost.

import type { SidecarReport } from './reserve-messages.ts';

/** Whether a later report of the same sidecar repeats or withdraws everything in this one. */
export function isOutdatedBy(report: SidecarReport, later: SidecarReport): boolean {
  const isSameSession = (['shard', 'epoch', 'session'] as const).every(
    (field) => report[field] === later[field],
  );
  const hasOwnNews = report.leaving || report.decided.length > 0;
  if (!isSameSession || hasOwnNews || later.leaving || later.seq <= report.seq) return false;
  // A call that is already running must be charged, even if it has ended since.
  if (report.reserveRequests.some(({ isRunning }) => isRunning)) return false;
  return (
    isSubset(report.shares, later.shares, 'bucket') &&
    isSubset(report.slotShares ?? [], later.slotShares ?? [], 'bucket') &&
    isSubset(report.equalAllowances, later.equalAllowances, 'rule') &&
    isSubset(report.ends, later.ends, 'id') &&
    isSubset(report.progress, later.progress, 'id') &&
    isSubset<{ readonly id: number }>(report.reserveRequests, [...later.reserveRequests, ...later.ends], 'id')
  );
}

function isSubset<Item>(some: readonly Item[], all: readonly Item[], key: keyof Item): boolean {
  if (some.length === 0) return true;
  const keys = new Set(all.map((item) => item[key]));
  return some.every((item) => keys.has(item[key]));
}
