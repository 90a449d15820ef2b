// A process with a simulated clock and disk, whose usage persists across restarts.

import { BUDGET_WINDOW_MS, type BucketShape } from '../../../core/bucket/bucket-shape.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { BucketName, DueUsage, UsageRecord } from '../../../core/key/durable-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { LimitStatus } from '../../../core/view/limit-status.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';

/** The decider's size limits. */
export const BOUNDS = { maxBuckets: 100, maxKeysPerAgent: 3, maxChains: 100 };

/** A fake disk that stores records by name. */
export class Disk {
  isFull = false;
  writes = 0;
  readonly #records = new Map<string, UsageRecord>();

  get records(): UsageRecord[] {
    return [...this.#records.values()];
  }

  save({ forgotten, records }: DueUsage): boolean {
    if (this.isFull) return false;
    this.writes += 1;
    for (const name of forgotten) this.#records.delete(keyOf(name));
    for (const record of records) this.#records.set(keyOf(record), record);
    return true;
  }
}

function keyOf({ ruleId, kind, key }: BucketName): string {
  return JSON.stringify([ruleId, kind, key]);
}

/** A per-user token limit. */
export function ruleOf(limit: string, shape: BucketShape): LimitRule {
  return createRule({ id: limit, limit, shape, per: ['user'], unit: 'TotalTokens' });
}

/** A budget of `limit` per hour. */
export function budgetOf(limit: number): BucketShape {
  return {
    capacity: limit,
    limit,
    windowMs: BUDGET_WINDOW_MS,
    calendar: { period: 'Hour', timeZone: 'UTC' },
  };
}

/** A process that decides and saves as the governor does, and can crash. */
export class CrashingProcess {
  readonly disk = new Disk();
  readonly rules: readonly LimitRule[];
  #decider: Decider;
  #open: {
    readonly reservation: number;
    readonly amount: number;
    readonly user: string;
    readonly hour: number;
  }[] = [];
  #nowMs = 0;
  #wallMs = 7 * HOUR_MS;
  /** Usage per hour and user. Calls interrupted by a crash count at their reserved cost. */
  readonly used = new Map<string, number>();

  constructor(rules: readonly LimitRule[]) {
    this.rules = rules;
    this.#decider = this.#start();
  }

  call(user: string, amount: number): boolean {
    const decision = this.#decider.decide(
      {
        call: createCall({ user }),
        cost: costOf({ TotalTokens: amount }),
        metering: 'complete',
        hold: { maxHoldMs: 0 },
        callerHash: () => 0,
      },
      this.#nowMs,
    );
    if (decision.kind !== 'allow') return false;
    if (
      !this.#save() &&
      this.#decider.durable?.isUnsaved(
        decision.chain.rows.filter((_, at) => decision.chain.rules[at]?.shape.calendar !== undefined),
      )
    ) {
      this.#decider.settle(decision.reservation, amounts({}), this.#nowMs);
      return false;
    }
    this.#open.push({ reservation: decision.reservation, amount, user, hour: this.#hour });
    return true;
  }

  settle(at: number, share: number): void {
    const [call] = this.#open.splice(at % Math.max(1, this.#open.length), 1);
    if (call === undefined) return;
    const usedAmount = Math.floor(call.amount * share);
    this.#decider.settle(call.reservation, amounts({ TotalTokens: usedAmount }), this.#nowMs);
    this.#record(call, usedAmount);
    this.#save();
  }

  pass(ms: number): void {
    this.#nowMs += ms;
    this.#wallMs += ms;
    this.#decider.setWallClock(this.#nowMs, this.#wallMs);
    this.#decider.sweep(this.#nowMs);
    this.#save();
  }

  /** Returns each bucket's state after `downMs`, both without and with the crash. */
  crash(downMs: number): {
    readonly before: Map<string, LimitStatus>;
    readonly after: Map<string, LimitStatus>;
  } {
    this.#nowMs += downMs;
    this.#wallMs += downMs;
    this.#decider.setWallClock(this.#nowMs, this.#wallMs);
    const before = this.standings();
    for (const call of this.#open) this.#record(call, call.amount);
    this.#restart();
    return { before, after: this.standings() };
  }

  stop(): { readonly before: Map<string, LimitStatus>; readonly after: Map<string, LimitStatus> } {
    while (this.#open.length > 0) this.settle(0, 1);
    const before = this.standings();
    const exact = this.#decider.durable?.exact(this.#nowMs);
    if (exact !== undefined) this.disk.save(exact);
    this.#restart();
    return { before, after: this.standings() };
  }

  standings(): Map<string, LimitStatus> {
    const found = new Map<string, LimitStatus>();
    for (const rule of this.rules)
      for (const { key, status, isOverflow } of this.#decider.statusesByKey(rule, this.#nowMs))
        found.set(`${rule.limit} ${isOverflow ? 'overflow' : key.join()}`, status);
    return found;
  }

  get #hour(): number {
    return Math.floor(this.#wallMs / HOUR_MS);
  }

  /** Monotonic time starts again with each process. */
  #restart(): void {
    this.#open = [];
    this.#nowMs = 0;
    this.#decider = this.#start();
  }

  #start(): Decider {
    const decider = new Decider(BOUNDS, { saved: this.disk.records });
    decider.setWallClock(this.#nowMs, this.#wallMs);
    decider.apply({ revision: 1, rules: this.rules, tools: [] }, this.#nowMs);
    return decider;
  }

  #save(): boolean {
    const due = this.#decider.durable?.due(this.#nowMs);
    if (due === undefined) return true;
    if (!this.disk.save(due)) return false;
    this.#decider.durable?.written(due);
    return true;
  }

  #record({ user, hour }: { readonly user: string; readonly hour: number }, amount: number): void {
    const key = `${user} ${hour}`;
    this.used.set(key, (this.used.get(key) ?? 0) + amount);
  }
}
