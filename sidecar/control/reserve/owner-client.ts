// Reserves shared limits at their owners, for all calls of this process. Messages from one turn of the event loop are
// batched.

import type { Call } from '../../../core/call/call.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import { countedToolOf } from '../../../core/key/member-rules.ts';
import type { OwnerReply, SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { ShareHolder } from '../../../core/lease/sidecar/share-holder.ts';
import { SIDECAR_TUNING } from '../../../core/lease/sidecar/tuning.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Priorities } from '../../../core/policy/priority.ts';
import {
  type Clock,
  type ClockReading,
  readClock,
  type Timer,
  wasSuspended,
} from '../../../lib/runtime/clock.ts';
import { repeatPauseMs } from '../../../lib/wire/fleet-pace.ts';
import type { SharedLimits, SharedReply } from '../../call/shared-limits.ts';
import type { ReplicaStream } from '../link/replica-stream.ts';
import type { ReserveOutcome } from './reserve-outcome.ts';
import { ReservingCall, type ShardRules } from './reserving-call.ts';
import { ShardClient } from './shard-client.ts';

export type OwnerClientOptions = {
  readonly clock: Clock;
  /** The revision of the active policies. */
  readonly revision: () => number;
  readonly priorities: () => Priorities;
  /** This sidecar's shares in a shard. */
  readonly sharesOf: (shard: number) => ShareHolder | undefined;
  /** The stream to the owner of a shard; undefined while there is none. */
  readonly streamOf: (shard: number) => ReplicaStream | undefined;
  /** The approximate number of sidecars. */
  readonly fleetSize: () => number;
  /** Called with the outcome of each call's reserve requests. */
  readonly ended: (outcome: ReserveOutcome, tookMs: number) => void;
};

/** How often waiting calls are checked for a timeout. */
const CHECK_MS = 100;

/** If a timer fires this late, the process is assumed to have been frozen. */
const FREEZE_THRESHOLD_MS = 1_000;

/** The client for all owners. It keeps a `ShardClient` for each shard in which this process has limits. */
export class OwnerClient implements SharedLimits {
  readonly #options: OwnerClientOptions;
  readonly #shardClients = new Map<number, ShardClient>();
  readonly #waiting = new Set<ReservingCall>();
  #isClosed = false;
  #sending: NodeJS.Immediate | undefined;
  #reporter: Timer | undefined;
  #checker: Timer | undefined;
  readonly #ticker: Timer;
  #ticked: ClockReading;

  constructor(options: OwnerClientOptions) {
    this.#options = options;
    this.#ticked = readClock(options.clock);
    this.#ticker = options.clock.every(SIDECAR_TUNING.tickMs, () => this.#tick());
  }

  reserve(
    request: DecideRequest,
    rules: readonly LimitRule[],
    onReply: (reply: SharedReply) => void,
  ): () => void {
    const { clock, ended } = this.#options;
    const call = new ReservingCall({
      clock,
      request,
      parts: this.#partsOf(rules, request.call),
      onReply,
      ended: (outcome, tookMs) => {
        this.#waiting.delete(call);
        ended(outcome, tookMs);
      },
    });
    this.#waiting.add(call);
    if (this.#checker === undefined) this.#checkLater();
    return () => call.giveUp();
  }

  /** Starts watching the owners of the shared limits among these active rules. */
  expect(rules: readonly LimitRule[]): void {
    for (const rule of rules) if (rule.shared) this.#clientOf(shardOf(rule));
  }

  /** Filters `rules` to the shared limits that currently have no available owner. */
  ownerless(rules: readonly LimitRule[]): readonly LimitRule[] {
    const nowMs = this.#options.clock.nowMs();
    return rules.filter((rule) => rule.shared && this.#clientOf(shardOf(rule)).isLost(nowMs));
  }

  /** The shards whose owners receive reports from this process. */
  get shards(): readonly number[] {
    return [...this.#shardClients.keys()];
  }

  /** Handles an owner's reply. */
  handleReply(reply: OwnerReply): void {
    this.#shardClients.get(reply.shard)?.handleReply(reply, this.#options.clock.nowMs());
    this.#sendSoon();
  }

  /** Call this when the owners, or the streams to them, have changed. */
  connect(): void {
    const nowMs = this.#options.clock.nowMs();
    for (const [shard, shardClient] of this.#shardClients)
      shardClient.connect(this.#options.streamOf(shard), nowMs);
    this.#sendSoon();
  }

  /** Whether budget units would be written off if no replica received the last reports. */
  get holdsBudgets(): boolean {
    const shares = [...this.#shardClients.values()].flatMap((client) => client.shares?.all ?? []);
    return shares.some(({ equal }) => equal.limit.isBudget);
  }

  /**
   * Gives up all shares and allowances, and returns the last reports. There is at least one, which tells a replica that
   * this sidecar has shut down. Every call must have ended.
   */
  leave(): readonly SidecarReport[] {
    if (this.#shardClients.size === 0) this.#clientOf(0);
    this.close();
    const { revision, clock } = this.#options;
    return Array.from(this.#shardClients.values(), (client) => client.leave(revision(), clock.nowMs()));
  }

  /** Stops reporting. Without `leave`, the saved shares and allowances remain for the next start. */
  close(): void {
    this.#isClosed = true;
    clearImmediate(this.#sending);
    this.#reporter?.cancel();
    this.#checker?.cancel();
    this.#ticker.cancel();
  }

  #partsOf(rules: readonly LimitRule[], call: Call): ShardRules[] {
    const byShard = new Map<number, LimitRule[]>();
    for (const rule of rules) {
      const shard = shardOf(rule);
      const known = byShard.get(shard);
      if (known === undefined) byShard.set(shard, [rule]);
      else known.push(rule);
    }
    return [...byShard]
      .sort(([a], [b]) => a - b)
      .flatMap(([shard, own]) =>
        byMembers(own)
          .flatMap((group) => byTool(group, call))
          .map((each) => ({ shardClient: this.#clientOf(shard), rules: each })),
      );
  }

  #clientOf(shard: number): ShardClient {
    const known = this.#shardClients.get(shard);
    if (known !== undefined) return known;
    const { clock, streamOf, sharesOf } = this.#options;
    const shardClient = new ShardClient(shard, sharesOf(shard), () => this.#sendSoon(), clock.nowMs());
    shardClient.connect(streamOf(shard), clock.nowMs());
    this.#shardClients.set(shard, shardClient);
    return shardClient;
  }

  #tick(): void {
    const now = readClock(this.#options.clock);
    const hasSlept = wasSuspended(this.#ticked, now);
    this.#ticked = now;
    for (const shardClient of this.#shardClients.values()) {
      if (hasSlept) shardClient.afterSuspend();
      shardClient.tick(now.nowMs);
    }
  }

  #sendSoon(): void {
    this.#sending ??= setImmediate(() => this.#send());
  }

  #send(): void {
    this.#sending = undefined;
    if (this.#isClosed) return;
    const nowMs = this.#options.clock.nowMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const shardClient of this.#shardClients.values()) {
      shardClient.repeatPauseMs = repeatPauseMs(this.#options.fleetSize());
      shardClient.send(this.#options.revision(), nowMs, this.#options.priorities());
      nextMs = Math.min(nextMs, shardClient.nextReportMs);
    }
    this.#reporter?.cancel();
    if (nextMs < Number.POSITIVE_INFINITY)
      this.#reporter = this.#options.clock.after(Math.max(1, nextMs - nowMs), () => this.#send());
  }

  #checkLater(): void {
    const dueMs = this.#options.clock.nowMs() + CHECK_MS;
    this.#checker = this.#options.clock.after(CHECK_MS, () => this.#checkTimeouts(dueMs));
  }

  #checkTimeouts(dueMs: number): void {
    const nowMs = this.#options.clock.nowMs();
    // After a process freeze, read pending replies before checking for timeouts.
    if (nowMs < dueMs + FREEZE_THRESHOLD_MS) for (const call of this.#waiting) call.checkTimeouts(nowMs);
    this.#checker = undefined;
    if (this.#waiting.size > 0) this.#checkLater();
  }
}

/**
 * A reserve request carries only one value per key part. If a key part is a list, each member therefore needs a
 * separate request.
 */
function byMembers(rules: readonly LimitRule[]): (readonly LimitRule[])[] {
  if (rules.every(({ members }) => members === undefined)) return [rules];
  const groups = Map.groupBy(rules, ({ members = {} }) => JSON.stringify(members));
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group);
}

/** Limits that count a call as different tools need separate requests too. */
function byTool(rules: readonly LimitRule[], call: Call): (readonly LimitRule[])[] {
  const first = rules.find(({ per }) => per.includes('tool'));
  if (first === undefined) return [rules];
  return [
    ...Map.groupBy(rules, (rule) => countedToolOf(rule.per.includes('tool') ? rule : first, call)).values(),
  ];
}
