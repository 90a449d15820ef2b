// The limits of a simulated service: the real owner of a shard, which saves its usage in a store, and one sidecar that
// asks it about every call.

import type { Call } from '../../../core/call/call.ts';
import { TRUSTS } from '../../../core/key/key.ts';
import { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import type { OwnerReply, SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { toSharedCall } from '../../../core/lease/protocol/shared-call.ts';
import type { PolicySet } from '../../../core/policy/plan.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Ownership } from '../../../operator/shards/ownership.ts';
import { UsageTable } from '../../../operator/shards/usage-table.ts';
import type { Store } from '../../../operator/store/store.ts';
import { amounts, costOf } from '../../core/sample-rules.ts';

/** A call reserves `RESERVED_MICROS`, and then costs `micros`. */
export type PricedCall = { readonly call: Call; readonly micros: number };

const RESERVED_MICROS = 20_000;
const COST = costOf({ Requests: 1, USD: RESERVED_MICROS });
const SIDECAR = 'sidecar';

/** What an owner starts with. */
export type LimitParts = {
  readonly store: Store;
  readonly clock: Clock;
  readonly policies: PolicySet;
  onFull(): void;
};

/** One owner's epoch. */
export class SimulatedLimits {
  readonly #parts: LimitParts;
  readonly #owner: ShardOwner;
  readonly #table: UsageTable;
  readonly #epoch: number;
  #session = 0;
  #seq = 0;
  #lastId = 0;

  /** Starts an owner from what earlier ones have saved. */
  static async start(parts: LimitParts, isFinal = false): Promise<SimulatedLimits> {
    const { store, clock, policies, onFull } = parts;
    const claim = await store.write(
      [],
      [{ kind: 'put', key: new Ownership(0, 0).fence.key, value: 'replica' }],
    );
    const epoch = claim.kind === 'written' ? claim.revision : 0;
    const table = new UsageTable(store, new Ownership(0, epoch));
    const past = { ...(await table.load(clock.wallMs())), isFinal, expected: new Set<string>() };
    const owner = new ShardOwner(
      { shard: 0, epoch, ...past, onFull },
      { nowMs: clock.nowMs(), wallMs: clock.wallMs() },
    );
    owner.apply(policies, clock.nowMs());
    const limits = new SimulatedLimits(parts, owner, table, epoch);
    limits.#session = (await limits.#report({}))?.session ?? 0;
    return limits;
  }

  private constructor(parts: LimitParts, owner: ShardOwner, table: UsageTable, epoch: number) {
    this.#parts = parts;
    this.#owner = owner;
    this.#table = table;
    this.#epoch = epoch;
  }

  get buckets(): number {
    return TRUSTS.reduce((sum, trust) => sum + this.#owner.bucketsOf(trust), 0);
  }

  /** What each key of a budget has spent, by its values. */
  spentBy(limit: string): Map<string, number> {
    const rules = this.#owner.rules.filter((rule) => rule.limit === limit);
    const statuses = rules.flatMap((rule) => [...this.#owner.statusesByKey(rule, this.#parts.clock.nowMs())]);
    return new Map(
      statuses.map(({ key, status }) => [key.join(), status.rule.shape.capacity - status.remaining]),
    );
  }

  /** Does the owner's periodic work. */
  wake(): void {
    this.#owner.wake(this.#parts.clock.nowMs(), this.#parts.clock.wallMs());
  }

  /** Runs as many calls as fit into a report. Resolves to the reason of each one's denial, or '' if it was allowed. */
  async run(calls: readonly PricedCall[]): Promise<string[]> {
    const { rules } = this.#parts.policies;
    const [firstId, ruleIds] = [this.#lastId + 1, rules.map(({ id }) => id)];
    const reserveRequests = calls.map(({ call }, at) => ({
      id: firstId + at,
      rules: ruleIds,
      call: toSharedCall(call, rules),
      cost: COST,
      metering: 'complete' as const,
      maxHoldMs: 0,
      callerHash: at,
      isRunning: false,
    }));
    const replies = (await this.#report({ reserveRequests }))?.reserveReplies ?? [];
    const reasons = new Map(replies.map((reply) => [reply.id, reply.kind === 'granted' ? '' : reply.reason]));
    const ends = calls.map(({ micros }, at) => ({
      id: firstId + at,
      used: amounts({ Requests: 1, USD: micros }),
    }));
    await this.#report({ decided: [...reasons.keys()], ends });
    this.#lastId += calls.length;
    return ends.map(({ id }) => reasons.get(id) ?? 'no reply');
  }

  /** Ends this owner as a rollout does, and starts the next. */
  async replace(): Promise<SimulatedLimits> {
    const nowMs = this.#parts.clock.nowMs();
    await this.#report({ leaving: true });
    await this.#table.saveLast(this.#owner.exactUsage(nowMs) ?? { forgotten: [], records: [] });
    await this.#table.handOver(this.#owner.handover(nowMs) ?? []);
    return SimulatedLimits.start(this.#parts, true);
  }

  async #report(fields: Partial<SidecarReport>): Promise<OwnerReply | undefined> {
    const [owner, nowMs] = [this.#owner, this.#parts.clock.nowMs()];
    const report = {
      shard: 0,
      epoch: this.#epoch,
      session: this.#session,
      seq: ++this.#seq,
      revision: this.#parts.policies.revision,
      decided: [],
      endedBelow: this.#lastId + 1,
      reserveRequests: [],
      ends: [],
      progress: [],
      equalAllowances: [],
      shares: [],
      hasReportedRunning: true,
      leaving: false,
    };
    owner.applyReport(SIDECAR, { ...report, ...fields }, nowMs);
    owner.reconcile(nowMs);
    for (let due = owner.takeDueUsage(); due !== undefined; due = owner.takeDueUsage()) {
      await this.#table.save(due);
      owner.usageSaved(due, nowMs);
    }
    return owner.takeReplies(nowMs).get(SIDECAR);
  }
}
