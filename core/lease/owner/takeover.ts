// Tracks what a new owner does not know yet: the last grants of earlier owners, and which of those calls are still
// running. Invariant: no new call is granted until those grants have expired. At that point, a rate with unknown usage
// starts with an empty bucket.

import { RESERVATION_DEADLINE_MS } from '../../chain/engine.ts';
import { SLOW_MS, type UsageRecord } from '../../key/durable-usage.ts';
import type { InheritedState, KeyBounds } from '../../key/key-table.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { ChunkRole } from '../protocol/chunk-messages.ts';
import { atOwnerMs, GRANT_MEMORY_MS, REPORT_TIMEOUT_MS } from '../protocol/safety.ts';
import type { BudgetShares } from './hourly-usage.ts';
import type { ShareRecord } from './share-record.ts';
import type { OwnerTuning } from './tuning.ts';

/** The initial state of a shard owner. */
export type OwnerStart = {
  readonly shard: number;
  /**
   * This owner's epoch, which is higher than that of any earlier owner. All earlier owners have stopped replying. See
   * operator/shards/owned-shard.ts.
   */
  readonly epoch: number;
  /** Whether the shard has never had an owner, so every bucket is full. */
  readonly isFirst: boolean;
  /** Usage that earlier owners saved. */
  readonly saved: readonly UsageRecord[];
  /** Whether the previous owner saved its exact usage, and no other owner has served the shard since. */
  readonly isFinal?: boolean | undefined;
  /**
   * The usage that is not in `saved`, if the previous owner shut down gracefully. Buckets that are not listed are full.
   */
  readonly handedOver?: readonly UsageRecord[] | undefined;
  /**
   * Every sidecar that may have an allowance, a share or a running call from an earlier owner. A sidecar is registered
   * in etcd before any owner reads its reports: see operator/sidecars/sidecar-register.ts.
   */
  readonly expected: ReadonlySet<string>;
  /** How shares of budgets are sized. Default: `by-use`. */
  readonly budgetShares?: BudgetShares | undefined;
  /** Whether slots of concurrency limits are leased too. Default: `on`. */
  readonly concurrencyShares?: 'on' | 'off' | undefined;
  /** The sidecars' budget and slot shares, as last saved by an earlier owner. */
  readonly heldShares?: readonly ShareRecord[];
  /** Counts the buckets of the replica's other shards. */
  readonly bucketsElsewhere?: KeyBounds['bucketsElsewhere'];
  readonly onFull?: KeyBounds['onFull'];
  /** This owner's role for multi-cluster budgets. If undefined, such budgets get no units. */
  readonly chunks?: ChunkRole | undefined;
  /** Default: OWNER_TUNING. */
  readonly tuning?: OwnerTuning | undefined;
};

/** After this time, the reservations of a disconnected sidecar have expired at every owner. */
const RESERVATIONS_EXPIRE_MS = atOwnerMs(RESERVATION_DEADLINE_MS);

/** Tracks the missing sidecars: those that are expected and have not reported. */
export class Takeover {
  /** The usage that the buckets start with. */
  readonly past: InheritedState;
  /**
   * By this time, all grants of earlier owners have been used or have expired. The new owner grants no reserve request
   * until then. It may already lease shares of rates and budgets, because its bucket levels account for those grants:
   * either the grants were saved, or they expired before the handover, or the bucket starts empty.
   */
  readonly grantsFromMs: number;
  /** From this time on, the owner knows the usage of every bucket. */
  readonly knowsAllFromMs: number;
  readonly startedAtMs: number;
  readonly budgetShares: BudgetShares;
  /** Sidecars that may hold something from an earlier owner and have not reported. */
  readonly #missing: Set<string>;
  /** The missing sidecars that have replaced a missing process. */
  readonly #successors = new Set<string>();
  /** The missing sidecars whose report the owner has dropped, and the time by which they will have repeated it. */
  readonly #dropped = new Set<string>();
  #repeatedByMs = Number.NEGATIVE_INFINITY;

  /** Usage that the previous owner handed over for limits that this owner has not activated yet. */
  #unclaimed: readonly UsageRecord[];

  constructor({ isFirst, saved, handedOver, expected, budgetShares }: OwnerStart, nowMs: number) {
    const knowsAll = isFirst || handedOver !== undefined;
    this.grantsFromMs = isFirst ? nowMs : nowMs + GRANT_MEMORY_MS;
    this.knowsAllFromMs = knowsAll ? nowMs : this.grantsFromMs + SLOW_MS;
    // Buckets start refilling only when the wait ends. Otherwise the previous owner's last grants could be spent on top
    // of that refill.
    this.past = { saved, handedOver, emptyAtMs: knowsAll ? undefined : this.grantsFromMs };
    this.#unclaimed = handedOver ?? [];
    this.startedAtMs = nowMs;
    this.budgetShares = budgetShares ?? 'by-use';
    this.#missing = new Set(isFirst ? [] : expected);
  }

  /** The time at which unsaved buckets count as empty. -Infinity if their levels are known. */
  get emptyAtMs(): number {
    return this.past.emptyAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /** By this time every sidecar that can reach the owner has sent a report. -Infinity once none is missing. */
  get reportedByMs(): number {
    return this.hasMissing ? this.startedAtMs + REPORT_TIMEOUT_MS : Number.NEGATIVE_INFINITY;
  }

  get missingCount(): number {
    return this.#missing.size;
  }

  get hasMissing(): boolean {
    return this.#missing.size > 0;
  }

  isMissing(sidecar: string): boolean {
    return this.#missing.has(sidecar);
  }

  /**
   * Records that the sidecar has reported everything that it received from earlier owners. Returns true if it was the
   * last missing sidecar.
   */
  markReported(sidecar: string): boolean {
    this.#successors.delete(sidecar);
    this.#dropped.delete(sidecar);
    return this.#missing.delete(sidecar) && this.#missing.size === 0;
  }

  /** Gives a missing sidecar time to repeat a report that the owner could not apply. */
  reportDropped(sidecar: string, nowMs: number): void {
    if (!this.#missing.has(sidecar)) return;
    this.#dropped.add(sidecar);
    this.#repeatedByMs = nowMs + REPORT_TIMEOUT_MS;
  }

  /** If the dead process is missing, its successor is too, because it may have resumed that process's allowances. */
  replace(dead: string, successor: string): void {
    if (!this.#missing.has(dead)) return;
    this.#missing.add(successor);
    this.#successors.add(successor);
  }

  /** Whether the sidecar is missing because it has replaced a process that never reported to this owner. */
  isSuccessor(sidecar: string): boolean {
    return this.#successors.has(sidecar);
  }

  /** Records that these limits are active, so their buckets have absorbed the handed-over usage. */
  claim(rules: readonly LimitRule[]): void {
    const ids = new Set(rules.map(({ id }) => id));
    this.#unclaimed = this.#unclaimed.filter(({ ruleId }) => !ids.has(ruleId));
  }

  /**
   * Returns the handed-over usage that has not been applied to any active limit, so that it can be passed on to the
   * next owner. The list is empty once those buckets would have refilled.
   */
  unclaimed(nowMs: number): readonly UsageRecord[] {
    return nowMs < this.startedAtMs + SLOW_MS ? this.#unclaimed : [];
  }

  /**
   * The fraction of a limit, from 0 to 1, that missing sidecars are assumed to have. At first it is the entire limit.
   * Later it is the proportion of all sidecars that are missing, where `reported` is the number that have reported.
   * That proportion is a guess, so it applies only until some sidecar reports an allowance. See
   * design/lease-design.md#rare-exceptions.
   */
  missingFraction({ failureMode }: Pick<LimitRule, 'failureMode'>, reported: number, nowMs: number): number {
    const { size } = this.#missing;
    return nowMs < this.#waitsUntilMs(failureMode) && size > 0 ? 1 : size / Math.max(1, size + reported);
  }

  /**
   * Whether a missing sidecar could still hold concurrency slots of this limit. Call it only while sidecars are
   * missing.
   */
  isInDoubt({ shape, failureMode }: LimitRule, nowMs: number): boolean {
    return shape.windowMs === 0 && nowMs < this.#waitsUntilMs(failureMode);
  }

  /**
   * Whether a pause, in which the owner received no reports, leaves missing sidecars less than REPORT_TIMEOUT_MS of a
   * wait that was still running. The owner would then give away their slots and allowances although they can reach it.
   */
  isWaitCutShort(rules: readonly LimitRule[], fromMs: number, toMs: number): boolean {
    const endsMs = [this.reportedByMs, ...rules.map(({ failureMode }) => this.#waitsUntilMs(failureMode))];
    return this.hasMissing && endsMs.some((endMs) => fromMs < endMs && endMs < toMs + REPORT_TIMEOUT_MS);
  }

  #waitsUntilMs(failureMode: LimitRule['failureMode']): number {
    const waitMs = failureMode === 'Closed' ? RESERVATIONS_EXPIRE_MS : REPORT_TIMEOUT_MS;
    const untilMs = this.startedAtMs + waitMs;
    return this.#dropped.size > 0 ? Math.max(untilMs, this.#repeatedByMs) : untilMs;
  }
}
