// Audits a `SharedWorld` after every step of a sidecar or an owner. It is read-only, so it cannot affect a run.
//
// It asserts each class's invariant, and that the owner's account of a sidecar covers what the sidecar actually has.
// Using a meter that sees every allowed call, it also asserts the combined inequality:
//
//   the owner's free units + the shares of all sidecars ≤ the limit's remaining units
//
// A violation is detected immediately, even if no call happens to spend the extra units.

import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import type { Call } from '../../../core/call/call.ts';
import { periodAt } from '../../../core/common/calendar.ts';
import type { BucketName } from '../../../core/key/durable-usage.ts';
import type { BucketShares } from '../../../core/lease/owner/bucket-shares.ts';
import type { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import { HALF_OF_RATE } from '../../../core/lease/protocol/safety.ts';
import { toFullCall } from '../../../core/lease/protocol/shared-call.ts';
import type { Share } from '../../../core/lease/sidecar/share.ts';
import type { SlotShare } from '../../../core/lease/sidecar/slot-share.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { assertAtMost, assertEqual, assertOwnerEquations } from './owner-equations.ts';
import type { SimulatedSidecar } from './simulated-sidecar.ts';

/** One key of the limit. */
type Meter = {
  left: number;
  atMs: number;
  /** The sums of all live sidecars' shares, and of their usage-based allowances. */
  shares: number;
  byUsage: number;
  bucket: BucketShares | undefined;
  /** The amount that each sidecar has charged to its own share. For a concurrency limit, only running calls count. */
  readonly charged: Map<SimulatedSidecar, number>;
};

/** A share as of its sidecar's last step. `balance` is the residual of its equation; undefined while it has none. */
type SeenShare = {
  readonly meter: Meter;
  level: number;
  byUsage: number;
  balance: number | undefined;
  inherited?: number;
};

export class Auditor {
  /**
   * The reason why the inequality is no longer asserted, if any. Each reason corresponds to an exception in
   * docs/explanation/guarantees.md, but applies for the rest of the run. The tests' own meters still check what was
   * allowed.
   */
  exception: string | undefined;
  readonly #rule: LimitRule;
  readonly #meters = new Map<string, Meter>();
  readonly #byObject = new WeakMap<object, Meter>();
  readonly #seen = new Map<SimulatedSidecar, Map<Share, SeenShare>>();
  /** The equal allowance that each sidecar really has, and their sum. */
  readonly #equal = new Map<SimulatedSidecar, number>();
  #equalSum = 0;
  /** The earlier processes of each restarted sidecar. Until it reports, the owner counts its allowances as theirs. */
  readonly #predecessors = new WeakMap<SimulatedSidecar, readonly string[]>();
  /** Refunds from calls that ended in this step. A full bucket discards the excess. */
  #refunded = 0;
  #isEdited = false;

  constructor(rule: LimitRule) {
    this.#rule = rule;
    if (rule.overrides !== undefined || rule.spansClusters) this.edited();
    if (rule.idleMs !== undefined) this.except('an idle key starts again');
  }

  /** Records that an exception of the guarantees applies from now on. The equations are still asserted. */
  except(reason: string): void {
    this.exception ??= reason;
  }

  /** The amount has changed, so shares may be frozen or dropped. */
  edited(): void {
    this.#isEdited = true;
    this.except('the amount varies');
  }

  /** Records that `successor` has resumed the saved state of `dead`. */
  restarted(dead: SimulatedSidecar, successor: SimulatedSidecar): void {
    this.#predecessors.set(successor, this.#instancesOf(dead));
  }

  /**
   * Records an allowed call. `isLocal` is true if it was charged to the sidecar's share. Returns a function to invoke
   * when the call ends.
   */
  allowed(sidecar: SimulatedSidecar, call: AllowedCall, nowMs: number): () => void {
    const { reserved, used, isLocal } = call;
    const meter = this.#meterOf(bucketOfCall(this.#rule, call.call));
    const charge = (units: number): unknown =>
      isLocal && meter.charged.set(sidecar, (meter.charged.get(sidecar) ?? 0) + units);
    if (used > reserved) this.except('a call used more than it reserved');
    meter.left = this.#leftAt(meter, nowMs) - used;
    meter.atMs = nowMs;
    charge(reserved);
    const unused = this.#rule.unit === 'Concurrency' ? reserved : reserved - used;
    return () => {
      charge(-unused);
      this.#refunded = Math.max(0, unused);
    };
  }

  afterSidecar(sidecar: SimulatedSidecar, nowMs: number): void {
    const seen = this.#seen.get(sidecar) ?? new Map<Share, SeenShare>();
    this.#seen.set(sidecar, seen);
    const shares = sidecar.isDead ? [] : sidecar.shares.all;
    let kept = 0;
    for (const [share, { meter, level, byUsage }] of seen) {
      // Both lists are usually in the same order, which avoids a search for each of thousands of shares.
      if (shares[kept] === share || shares.includes(share)) {
        kept += 1;
        continue;
      }
      meter.shares -= level;
      meter.byUsage -= byUsage;
      seen.delete(share);
    }
    for (const share of shares) {
      const before = seen.get(share) ?? {
        meter: this.#meterOfShare(share),
        level: 0,
        byUsage: 0,
        balance: undefined,
      };
      seen.set(share, before);
      this.#auditShare(sidecar, share, before);
      this.#auditAccount(sidecar, share, before);
      this.#assertWithinLimit(before.meter, nowMs);
    }
    this.#auditEqualAllowance(sidecar);
    if (this.#rule.unit === 'Concurrency') this.#auditSlots(sidecar);
    this.#refunded = 0;
  }

  /** The units of a key that live sidecars really hold. */
  sharesOf(bucket: BucketName): number {
    return this.#meterOf(bucket).shares;
  }

  /** Audits after an owner step. `owner` is undefined if the owner has stopped. */
  afterOwner(owner: ShardOwner | undefined, nowMs: number): void {
    for (const meter of this.#meters.values()) meter.bucket = undefined;
    if (owner === undefined) return;
    assertOwnerEquations(owner);
    const { shares, decider } = owner.accounts;
    for (const [slot, bucket] of shares.buckets) {
      const meter = this.#byObject.get(bucket) ?? this.#meterOf(decider.durable?.nameOf(slot) as BucketName);
      this.#byObject.set(bucket, meter);
      meter.bucket = bucket;
      if (decider.idle.isInDoubt) this.#auditMissing(bucket, meter);
      this.#assertWithinLimit(meter, nowMs);
    }
  }

  #instancesOf(sidecar: SimulatedSidecar): readonly string[] {
    return [...(this.#predecessors.get(sidecar) ?? []), sidecar.instance];
  }

  #auditEqualAllowance(sidecar: SimulatedSidecar): void {
    const allowance = sidecar.isDead ? 0 : (sidecar.shares.equalAllowances[0]?.fallback.allowance ?? 0);
    this.#equalSum += allowance - (this.#equal.get(sidecar) ?? 0);
    this.#equal.set(sidecar, allowance);
    if (this.exception === undefined)
      assertAtMost('allowance-table.ts: equal allowances ≤ 1/2', this.#equalSum, HALF_OF_RATE);
  }

  #auditMissing(bucket: BucketShares, meter: Meter): void {
    const { allowances, missingEqual, missingFraction } = bucket.limitShares;
    if (missingFraction > 0 && missingFraction < 1)
      this.except('the owner guesses what missing sidecars have');
    if (this.exception !== undefined) return;
    let [equal, byUsage] = [0, 0];
    for (const [sidecar, allowance] of this.#equal) {
      const assumedBy = (table: BucketShares['allowances']): number =>
        Math.max(...this.#instancesOf(sidecar).map((instance) => table.allowanceOf(instance)));
      equal += Math.max(0, allowance - assumedBy(allowances));
      for (const seen of this.#seen.get(sidecar)?.values() ?? [])
        if (seen.meter === meter) byUsage += Math.max(0, seen.byUsage - assumedBy(bucket.allowances));
    }
    assertAtMost('limit-shares.ts: equal allowances of missing sidecars ≤ missingEqual', equal, missingEqual);
    assertAtMost('limit-shares.ts: their allowances by use ≤ missingByUse', byUsage, bucket.missingByUsage);
  }

  #auditShare(sidecar: SimulatedSidecar, share: Share, seen: SeenShare): void {
    const { leasedTotal, refilled, returned, refunded, inherited } = share.totals;
    const level = sidecar.levelOf(share);
    const charged = seen.meter.charged.get(sidecar) ?? 0;
    const isConnected = !share.fallback.isActive && !this.#isEdited && level !== undefined;
    const balance = isConnected ? leasedTotal + refilled - returned - refunded - charged - level : undefined;
    if (balance !== undefined && seen.balance !== undefined) {
      const equation = 'share.ts: level = leasedTotal + refilled - returned - refunded - charged';
      // The refund of an earlier owner's grant is reported with the share, but was never in its bucket.
      if (inherited === seen.inherited) assertAtMost(equation, seen.balance, balance);
      assertAtMost(equation, balance, seen.balance + this.#refunded);
    }
    const spendable = Math.max(0, level ?? 0);
    seen.meter.shares += spendable - seen.level;
    seen.meter.byUsage += share.byUsage.allowance - seen.byUsage;
    seen.level = spendable;
    seen.byUsage = share.byUsage.allowance;
    seen.balance = balance;
    seen.inherited = inherited;
    this.#noteExceptions(sidecar, share);
  }

  #noteExceptions(sidecar: SimulatedSidecar, share: Share): void {
    if (this.#rule.failureMode === 'Open' && share.fallback.isActive) this.except('failureMode is Open');
    if (share.fallback.hasOwed) this.except('failureMode allows one extra call');
    if (
      share.fallback.isActive &&
      sidecar.capacityOf(share) > allowanceOf(share) * this.#rule.shape.capacity &&
      !this.#rule.shape.calendar
    )
      this.except('a call is larger than the allowance');
  }

  /** The owner must assume at least what the sidecar has. */
  #auditAccount({ instance }: SimulatedSidecar, share: Share, { meter: { bucket }, level }: SeenShare): void {
    const account = bucket?.accounts.get(instance);
    if (bucket === undefined || account?.report.bucket !== share.name.number || this.exception !== undefined)
      return;
    const equation = "allowance-table.ts: a sidecar's allowance ≤ what the owner assumes";
    assertAtMost(equation, share.byUsage.allowance, bucket.allowances.allowanceOf(instance));
    assertAtMost(
      equation,
      share.equal.fallback.allowance,
      bucket.limitShares.allowances.allowanceOf(instance),
    );
    if (share.fallback.isActive) {
      const inUse = (table: BucketShares['allowances']): number => table.inUseOf(instance)?.allowance ?? 0;
      const setAside = inUse(bucket.allowances) + inUse(bucket.limitShares.allowances);
      assertAtMost(
        'allowance-table.ts: an allowance is set aside before it is used',
        allowanceOf(share),
        setAside,
      );
    } else {
      // Refunds during an outage stay in the share. Their units were leased, and reported as open.
      const unreported = share.totals.refilled - account.report.refilled + (account.report.open ?? 0);
      assertAtMost(
        'bucket-shares.ts: a connected sidecar holds at most leased',
        level - unreported,
        account.leased,
      );
    }
  }

  #auditSlots(sidecar: SimulatedSidecar): void {
    for (const share of sidecar.isDead ? [] : sidecar.shares.slots.all) {
      const running = this.#meterOfShare(share).charged.get(sidecar) ?? 0;
      assertEqual('slot-share.ts: leasedTotal - returned - idle = running', share.running, running);
    }
  }

  #assertWithinLimit(meter: Meter, nowMs: number): void {
    if (this.exception !== undefined) return;
    const { free } = meter.bucket ?? {};
    // While allowances are in use, the owner brings its level up to date only when it is about to use it.
    const isCurrent =
      free?.last.atMs === nowMs || free?.last.elsewhere.inUse.every(({ allowance }) => allowance === 0);
    const spendable = meter.shares + (free !== undefined && isCurrent ? Math.max(0, free.level) : 0);
    // A sidecar whose clock is 0.1 % fast refills 0.1 % more than the meter.
    const { calendar, capacity } = this.#rule.shape;
    const drift = calendar === undefined ? capacity / 1_000 : 0;
    assertAtMost(
      'free units + shares ≤ what the limit has left',
      spendable,
      this.#leftAt(meter, nowMs) + drift,
    );
    assertAtMost('allowance-table.ts: allowances by use ≤ 1/2', meter.byUsage, HALF_OF_RATE);
  }

  #leftAt({ left, atMs }: Meter, nowMs: number): number {
    const { capacity, limit, windowMs, calendar } = this.#rule.shape;
    if (calendar === undefined) return Math.min(capacity, left + (limit * (nowMs - atMs)) / windowMs);
    return periodAt(calendar, atMs).endMs <= nowMs ? capacity : left;
  }

  #meterOfShare(share: Share | SlotShare): Meter {
    const meter =
      this.#byObject.get(share) ?? this.#meterOf(bucketOfCall(this.#rule, toFullCall(share.name.of.call)));
    this.#byObject.set(share, meter);
    return meter;
  }

  #meterOf({ kind, key }: BucketName): Meter {
    const name = `${kind} ${key}`;
    const meter = this.#meters.get(name) ?? {
      left: this.#rule.shape.capacity,
      atMs: 0,
      shares: 0,
      byUsage: 0,
      bucket: undefined,
      charged: new Map(),
    };
    this.#meters.set(name, meter);
    return meter;
  }
}

type AllowedCall = {
  readonly call: Call;
  readonly reserved: number;
  readonly used: number;
  readonly isLocal: boolean;
};

function allowanceOf({ byUsage, equal }: Share): number {
  return byUsage.allowance + equal.fallback.allowance;
}
