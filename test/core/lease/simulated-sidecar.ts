// One process of a sidecar in virtual time: its real decider, shard client and waiting calls, with a slightly drifting
// clock.

import type { CostVector } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import type { ReservationId } from '../../../core/chain/engine.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import { UNSENT } from '../../../core/decide/settlement.ts';
import type { LimitTables } from '../../../core/decide/shared-buckets.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { OwnerReply, SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { Share } from '../../../core/lease/sidecar/share.ts';
import type { SavedShares, ShareHolder } from '../../../core/lease/sidecar/share-holder.ts';
import { SidecarShares } from '../../../core/lease/sidecar/sidecar-shares.ts';
import type { SidecarTuning } from '../../../core/lease/sidecar/tuning.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Priorities } from '../../../core/policy/priority.ts';
import type { HeldCall } from '../../../core/queue/hold-queue.ts';
import { readReport, toReportMessage } from '../../../lib/wire/report-message.ts';
import type { ShardReport } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { WaitingCall } from '../../../sidecar/call/waiting-call.ts';
import { ReservingCall } from '../../../sidecar/control/reserve/reserving-call.ts';
import { ShardClient } from '../../../sidecar/control/reserve/shard-client.ts';
import { createCall } from '../sample-rules.ts';
import type { Agenda } from './agenda.ts';

/** Simulations span days, so a sidecar that has been idle this long checks its shares less often. */
const QUIET_MS = 20_000;
const QUIET_TICK_MS = 200;

export type SidecarStart = {
  readonly agenda: Agenda;
  /** Unique to each process. */
  readonly instance: string;
  readonly rule: LimitRule;
  readonly priorities: Priorities;
  /** The speed of its clock relative to true time. */
  readonly clockRate: number;
  /** Shares persisted by the previous process. */
  readonly kept: SavedShares | undefined;
  readonly tuning?: SidecarTuning | undefined;
  readonly repeatPauseMs?: number | undefined;
  /** Called after everything that the sidecar does. */
  readonly onStep: () => void;
  readonly onSave: (state: SavedShares) => void;
  readonly send: (report: SidecarReport) => void;
};

/** An allowed call has an `end`. `isLocal`: it is charged to the sidecar's own bucket. */
export type Outcome = {
  readonly reason: string;
  readonly denial?: Denial;
  readonly hasAsked: boolean;
  readonly isLocal?: boolean;
  readonly end?: (used: CostVector) => void;
  /** Reports the progress of a granted call to its owner. */
  readonly reportProgress?: (usedSoFar: CostVector) => void;
};

type OpenCall = {
  readonly waiting: WaitingCall;
  readonly decided: (outcome: Outcome) => void;
  hasAsked: boolean;
};

export class SimulatedSidecar {
  readonly instance: string;
  /** The contents of the state folder, and the number of writes to it. */
  kept: SavedShares | undefined;
  writes = 0;
  /** The `warnAt` thresholds that have triggered a warning. */
  readonly warnings: number[] = [];
  isDead = false;
  /** True once the sidecar accepts no more calls, because it is about to shut down. */
  isDraining = false;
  /** The calls that are waiting or running. */
  openCalls = 0;
  readonly shares: ShareHolder;
  readonly #start: SidecarStart;
  readonly #decider: Decider<SidecarShares>;
  readonly #shardClient: ShardClient;
  readonly #asked = new Set<ReservingCall>();
  readonly #held = new Map<HeldCall, OpenCall>();
  readonly #wakeAt: (atMs: number) => void;
  #calledMs: number;

  constructor(start: SidecarStart) {
    const { agenda, rule, kept: saved } = start;
    this.#start = start;
    this.instance = start.instance;
    this.kept = saved;
    this.#calledMs = agenda.nowMs;
    class TunedShares extends SidecarShares {
      constructor(tables: LimitTables) {
        super(tables, start.tuning);
      }
    }
    this.#decider = new Decider(
      { maxBuckets: 10_000, maxKeysPerAgent: 10_000, maxChains: 1_000 },
      {},
      TunedShares,
    );
    this.apply([rule], 1);
    this.shares = this.#decider.shared?.holderOf(shardOf(rule)) as ShareHolder;
    if (saved !== undefined) this.shares.resume(saved, createCall(), this.#nowMs);
    this.shares.saveWith((written) => {
      this.kept = written;
      this.writes += 1;
      start.onSave(written);
    });
    this.#wakeAt = agenda.createTimer(() => this.#wake());
    this.#shardClient = new ShardClient(0, this.shares, () => this.#wakeAt(agenda.nowMs), this.#nowMs);
    this.#shardClient.repeatPauseMs = start.repeatPauseMs ?? 0;
    this.#wakeAt(agenda.nowMs);
  }

  apply(rules: readonly LimitRule[], revision: number): void {
    if (rules.some(({ overrides }) => overrides !== undefined))
      this.#decider.setWallClock(this.#nowMs, this.#start.agenda.nowMs);
    this.#decider.apply(
      { revision, rules: rules.map((rule) => ({ ...rule, shared: true })), tools: [] },
      this.#nowMs,
    );
  }

  /** Opens a new stream to an owner. */
  connect(): void {
    this.#shardClient.connect(
      { isFull: false, send: ({ message }) => this.#start.send(readReport(message?.value as ShardReport)) },
      this.#nowMs,
    );
  }

  disconnect(): void {
    this.#shardClient.connect(undefined, this.#nowMs);
  }

  /** Shuts down, and returns the last report as a replica reads it. */
  leave(): SidecarReport {
    this.isDead = true;
    const report = this.#shardClient.leave(this.#decider.policySet?.revision ?? 0, this.#nowMs);
    this.#start.onStep();
    return readReport(toReportMessage(report));
  }

  take(reply: OwnerReply): void {
    if (this.isDead) return;
    this.#shardClient.handleReply(reply, this.#nowMs);
    this.#start.onStep();
    this.#wakeAt(this.#start.agenda.nowMs);
  }

  call(request: DecideRequest, decided: OpenCall['decided']): void {
    this.#calledMs = this.#start.agenda.nowMs;
    const waiting = new WaitingCall(request, () => undefined, this.#nowMs);
    this.#next({ waiting, decided, hasAsked: false }, this.#decider.decide(request, this.#nowMs));
    this.#start.onStep();
  }

  /** The level of a share, without refilling it; undefined while its bucket only mirrors the owner's. */
  levelOf({ name }: Share): number | undefined {
    const { buckets } = this.#decider.ownerBuckets.tables;
    return buckets.shares.has(name.row) ? buckets.levelOf(name.row) : undefined;
  }

  capacityOf({ name }: Share): number {
    return this.#decider.ownerBuckets.tables.buckets.capacityOf(name.row);
  }

  /** The time on this sidecar's own clock. */
  get clockMs(): number {
    return Math.floor(1_000 + this.#start.agenda.nowMs * this.#start.clockRate);
  }

  /** Expires overrides before returning the time, as `DeciderClock` does. The wall clock is assumed to be accurate. */
  get #nowMs(): number {
    const wallMs = this.#start.agenda.nowMs;
    const nowMs = this.clockMs;
    if (wallMs >= this.#decider.wallClock.nextExpiryWallMs) this.#decider.setWallClock(nowMs, wallMs);
    return nowMs;
  }

  #next(call: OpenCall, decision: Decision): void {
    const { waiting, decided, hasAsked } = call;
    if (decision.kind === 'needs-owner') this.#ask(call, decision.rules);
    else if (decision.kind === 'hold') this.#held.set(decision.held, call);
    else if (decision.kind === 'deny')
      decided({ reason: decision.denial.reason, denial: decision.denial, hasAsked });
    else if (!this.#asksAgain(call, decision.reservation)) {
      const warn = (): void => {
        this.warnings.push(
          ...this.#decider.statuses.warnings(decision.chain, this.#nowMs).map(({ band }) => band),
        );
      };
      const end = (used: CostVector): void => {
        this.#decider.settle(decision.reservation, used, this.#nowMs);
        for (const grant of waiting.grants) grant.settle(used);
        warn();
        this.#start.onStep();
      };
      warn();
      const { terms } = waiting.request;
      const reportProgress = (usedSoFar: CostVector): void => {
        for (const grant of waiting.grants) grant.reportProgress(usedSoFar, usedSoFar);
      };
      const isLocal = terms?.kind !== 'granted' || terms.rules.size === 0;
      decided({ reason: '', hasAsked, isLocal, end, reportProgress });
    }
  }

  /** As in `WaitingCalls`: a call whose grant was returned needs a new one. */
  #asksAgain(call: OpenCall, reservation: ReservationId): boolean {
    const rules = call.waiting.drainReleasedRules(this.#nowMs);
    if (rules.length === 0) return false;
    this.#decider.settle(reservation, UNSENT, this.#nowMs);
    this.#ask(call, rules);
    return true;
  }

  #ask(call: OpenCall, rules: readonly LimitRule[]): void {
    call.hasAsked = true;
    const { waiting } = call;
    waiting.sentToOwners(rules, this.#nowMs);
    const asked: ReservingCall = new ReservingCall({
      clock: { nowMs: () => this.#nowMs },
      request: waiting.request,
      parts: [{ shardClient: this.#shardClient, rules }],
      ended: () => this.#asked.delete(asked),
      onReply: (answer) => {
        waiting.recordReply(answer, rules, this.#nowMs);
        if (answer.kind === 'denied') this.#next(call, { kind: 'deny', denial: answer.denial });
        else this.#next(call, this.#decider.decide(waiting.request, this.#nowMs));
      },
    });
    this.#asked.add(asked);
  }

  #wake(): void {
    if (this.isDead) return;
    const nowMs = this.#nowMs;
    for (const asked of [...this.#asked]) asked.checkTimeouts(nowMs);
    for (const { held, decision } of this.#decider.wake(nowMs)) {
      this.#next(this.#held.get(held) as OpenCall, decision);
      this.#held.delete(held);
    }
    this.shares.tick(nowMs);
    this.#shardClient.send(this.#decider.policySet?.revision ?? 0, nowMs, this.#start.priorities);
    this.#start.onStep();
    const { agenda } = this.#start;
    const tickMs = agenda.nowMs < this.#calledMs + QUIET_MS ? this.shares.tuning.tickMs : QUIET_TICK_MS;
    this.#wakeAt(agenda.nowMs + Math.max(1, Math.min(tickMs, this.#shardClient.nextReportMs - nowMs)));
  }
}
