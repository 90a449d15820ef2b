// Asserts the equations in the header comments of core/lease/owner/. It only reads, so it cannot change a run.

import type { BucketIndex } from '../../../core/bucket/bucket-shape.ts';
import type { BucketTable } from '../../../core/bucket/bucket-table.ts';
import type { Chunk } from '../../../core/bucket/chunk.ts';
import type { AllowanceTable } from '../../../core/lease/owner/allowance-table.ts';
import type { BucketShares } from '../../../core/lease/owner/bucket-shares.ts';
import type { OpenRequest } from '../../../core/lease/owner/reserve-requests.ts';
import type { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import { ROUNDING } from '../../../core/lease/protocol/safety.ts';

/** Throws unless `left` equals `right`. `equation` begins with the file that states it. */
export function assertEqual(equation: string, left: number, right: number): void {
  if (!(Math.abs(left - right) <= 1_000 * ROUNDING)) throw new Error(`${equation}, but ${left} ≠ ${right}`);
}

/** Throws unless `left` is at most `right`. */
export function assertAtMost(equation: string, left: number, right: number): void {
  if (!(left <= right + 1_000 * ROUNDING)) throw new Error(`${equation}, but ${left} > ${right}`);
}

export function assertOwnerEquations({ accounts }: ShardOwner): void {
  const { buckets } = accounts.decider.ownerBuckets.tables;
  const granted = grantedUnits(accounts);
  for (const [slot, bucket] of accounts.shares.buckets) {
    assertAccounts(bucket);
    assertAllowancesInUse(bucket.allowances);
    assertAllowancesInUse(bucket.limitShares.allowances);
    if (!bucket.free.limit.isBudget && buckets.isEven(slot))
      assertFreeUnits(bucket, buckets, granted.get(slot) ?? 0);
  }
  assertSlots(accounts, granted);
  assertChunks(buckets);
}

/** For each bucket, the units of grants in transit, or for a concurrency limit the slots of granted calls. */
function grantedUnits({ sessions, decider }: ShardOwner['accounts']): ReadonlyMap<BucketIndex, number> {
  const { buckets } = decider.ownerBuckets.tables;
  const units = new Map<BucketIndex, number>();
  for (const { state, request, isWithheld } of openRequestsOf(sessions)) {
    if (state.kind !== 'granted') continue;
    for (const [at, slot] of state.chain.rows.entries()) {
      const cost = request.cost[state.chain.chargeAt[at] as number] as number;
      if (isWithheld || buckets.isGauge(slot)) units.set(slot, (units.get(slot) ?? 0) + cost);
    }
  }
  return units;
}

function openRequestsOf(sessions: ShardOwner['accounts']['sessions']): OpenRequest[] {
  const open: OpenRequest[] = [];
  // This runs after every step, and most sessions of a large fleet have no request.
  for (const { requests } of sessions.values())
    if (requests.open.size > 0) open.push(...requests.open.values());
  return open;
}

function assertAccounts({ accounts, leased, unsettled, inheritance }: BucketShares): void {
  let [sum, open] = [0, 0];
  for (const account of accounts.values()) {
    const held = account.leasedTotal - account.report.leasedTotal + account.report.level;
    assertEqual('bucket-shares.ts: leased = leases in transit + report.level', account.leased, held);
    sum += account.leased;
    open += account.report.open ?? 0;
  }
  assertEqual('bucket-shares.ts: leased = the sum over all accounts', leased, sum);
  assertEqual('bucket-shares.ts: unsettled = leased + open calls', unsettled, sum + open);
  const { charged, brought, room, refilled } = inheritance;
  assertAtMost('inheritance.ts: brought - room ≤ charged', brought - room, charged);
  assertAtMost('inheritance.ts: refilled ≤ charged', refilled, charged);
}

function assertAllowancesInUse(table: AllowanceTable): void {
  let sum = 0;
  for (const id of table.disconnectedIds.keys()) sum += table.allowanceOf(id);
  assertEqual(
    'allowance-table.ts: inUse = the allowances of disconnected sidecars',
    table.inUse.allowance,
    sum,
  );
}

function assertFreeUnits(bucket: BucketShares, buckets: BucketTable, granted: number): void {
  const { row: slot, rule, last } = bucket.free;
  const { leased, missingHeld, inUse } = last.elsewhere;
  const [allowance, refilled] = [
    inUse.reduce((sum, each) => sum + each.allowance, 0),
    inUse.reduce((sum, each) => sum + each.refilled(last.limit, last.atMs), 0),
  ];
  const outside = leased + missingHeld + Math.floor(refilled) + granted;
  // The bucket's free space is its capacity, minus its level and what is withheld.
  assertEqual(
    'free-units.ts: burst - level - room = leased + refilled + granted',
    buckets.withheld[slot] as number,
    outside,
  );
  const ownLimit = buckets.leased.get(slot)?.limit ?? rule.shape.limit;
  assertAtMost(
    'free-units.ts: own rate ≤ rate × (1 - allowances in use)',
    ownLimit,
    rule.shape.limit * Math.max(0, 1 - allowance),
  );
  if (allowance === 0 && bucket.allowances.disconnectedIds.size === 0)
    assertEqual('free-units.ts: leased = what the accounts hold', leased, bucket.leased);
}

function assertSlots(
  { slots, decider }: ShardOwner['accounts'],
  granted: ReadonlyMap<BucketIndex, number>,
): void {
  const table = decider.ownerBuckets.tables.buckets;
  const { buckets, setAside } = slots.accounts;
  for (const [slot, bucket] of buckets) {
    let sum = 0;
    for (const { leasedTotal, returned } of bucket.accounts) sum += leasedTotal - returned;
    for (const entry of setAside) if (entry.bucket === bucket) sum += entry.share.units;
    assertEqual('slot-bucket.ts: leased = all accounts + set aside', bucket.leased, sum);
    const all = table.levelOf(slot) + (granted.get(slot) ?? 0) + bucket.leased;
    assertEqual('slot-bucket.ts: free + granted + leased = max', all, table.capacityOf(slot));
  }
}

function assertChunks(buckets: BucketTable): void {
  const runningUnits = (slot: BucketIndex, { periodEndMs, leasedTotal, returned }: Chunk): number =>
    periodEndMs === buckets.periodEndMs(slot) ? leasedTotal - returned : 0;
  for (const [slot, accounts] of buckets.accounts) {
    const all = accounts.reduce((sum, each) => sum + runningUnits(slot, each), buckets.levelOf(slot));
    assertEqual('chunk-ledger.ts: level + all accounts = amount', all, buckets.capacityOf(slot));
  }
  for (const [slot, chunk] of buckets.chunks)
    if (buckets.drawn.has(slot)) {
      const all = buckets.levelOf(slot) + buckets.missingOf(slot);
      assertEqual('leased-chunk.ts: free + used = leasedTotal - returned', all, runningUnits(slot, chunk));
    }
}
