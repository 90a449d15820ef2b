// Sidecars, the owner of one limit and a network between them, in virtual time. Every call is recorded as its sidecar
// decides it.

import type { BudgetAction, BudgetResult } from '../../../core/budgets/budget-action.ts';
import { type Call, UNKNOWN } from '../../../core/call/call.ts';
import { CEILING } from '../../../core/call/cost.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { BucketName, DueUsage, UsageRecord } from '../../../core/key/durable-usage.ts';
import type { KeyLoss } from '../../../core/lease/owner/shard-books.ts';
import { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import { isSlotShare, type ShareRecord, type SidecarDeath } from '../../../core/lease/owner/share-record.ts';
import type { OwnerStart } from '../../../core/lease/owner/takeover.ts';
import type { OwnerTuning } from '../../../core/lease/owner/tuning.ts';
import type { OwnerReply, SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import type { SavedShares } from '../../../core/lease/sidecar/share-holder.ts';
import type { SidecarTuning } from '../../../core/lease/sidecar/tuning.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Priority } from '../../../core/policy/policy.ts';
import { WEIGHTS } from '../../../core/policy/priority.ts';
import { readReply, toReplyMessage } from '../../../lib/wire/reply-message.ts';
import { toSharesRecord } from '../../../lib/wire/shares-record.ts';
import { toRestoredUsage } from '../../../operator/backup/restored-usage.ts';
import { type Choices, createChoices } from '../../../scripts/corpus/random.ts';
import { amounts, costOf, createCall } from '../sample-rules.ts';
import { Agenda } from './agenda.ts';
import { Auditor } from './auditor.ts';
import type { Faults } from './lossy-network.ts';
import { OwnerInbox } from './owner-inbox.ts';
import { SimulatedSidecar } from './simulated-sidecar.ts';
import type { Transcript } from './transcript.ts';

export type WorldOptions = {
  readonly seed: number;
  readonly rule: LimitRule;
  readonly sidecars: number;
  /** By default, messages arrive in order, as on a stream. They take 1 to 50 ms, late ones up to 3 s. */
  readonly faults?: Faults | undefined;
  /** The initial state of the first owner. */
  readonly owner?: Partial<OwnerStart>;
  /** The time that the owner takes for each report, which it processes sequentially. Defaults to 0. */
  readonly reportMs?: number | undefined;
  /** The latency of a usage write. Defaults to 0. */
  readonly writeMs?: number | undefined;
  /** The priority that each sidecar reports; the policies allow all of them. Defaults to Normal. */
  readonly priorityOf?: (at: number) => Priority;
  /** For multi-cluster simulations: the shared clock, and a hook that sends the owner's other messages. */
  readonly cluster?: { readonly agenda: Agenda; readonly serve: (owner: ShardOwner) => void };
  /** Provides the tuning for each new owner and sidecar. Defaults to the production values. */
  readonly tuning?: { owner(): OwnerTuning; sidecar(): SidecarTuning } | undefined;
  /** See `ShardClient.repeatPauseMs`. */
  readonly repeatPauseMs?: number | undefined;
  readonly transcript?: Transcript | undefined;
};

/**
 * A call that reserves `units` and ends after `lastsMs` with a usage of `used`. By default it costs one unit and ends
 * immediately.
 */
export type Wish = {
  readonly user?: string;
  /** The caller. By default, each sidecar has its own agent. */
  readonly by?: Partial<Call>;
  /** Whether the client announces a deadline. */
  readonly prefersHold?: boolean;
  readonly units?: number;
  readonly used?: number;
  readonly lastsMs?: number;
  /** The estimate for non-strict limits. Defaults to `units`. */
  readonly learned?: number;
  /** The call's maximum cost. Defaults to `units`. */
  readonly most?: number;
  /** Called when the call has ended or was denied. */
  readonly onEnd?: (isAllowed: boolean) => void;
  /** The usage that the call reports one second after it is allowed. */
  readonly usedSoFar?: number;
};

/** The outcome of a call. `reason` is '' if it was allowed. */
export type DecidedCall = {
  readonly sidecar: number;
  readonly user: string;
  readonly used: number;
  readonly cameMs: number;
  readonly atMs: number;
  readonly lastsMs: number;
  readonly reason: string;
  readonly denial?: Denial | undefined;
  readonly hasAsked: boolean;
  /** The time on the sidecar's clock, if it could not reach an owner. That clock then times the refill. */
  readonly ownClock?: { readonly instance: string; readonly nowMs: number } | undefined;
};

const PRIORITY_RULES = (Object.keys(WEIGHTS) as Priority[]).map((priority) => ({
  namespace: undefined,
  namespaceSelector: [],
  priority,
  selector: [{ operator: 'Exists', key: priority }] as const,
}));

/** Starts with an owner and sidecars that connect to it. */
export class SharedWorld {
  readonly agenda: Agenda;
  readonly auditor: Auditor;
  readonly choices: Choices;
  readonly inbox: OwnerInbox;
  /** All calls, in decision order. */
  readonly calls: DecidedCall[] = [];
  readonly sidecars: SimulatedSidecar[] = [];
  /** Sidecars whose outgoing (`mute`) or incoming (`deaf`) messages are dropped. */
  readonly mute = new Set<number>();
  readonly deaf = new Set<number>();
  /** Sidecars that do not lease slots, and reserve each one at the owner. */
  readonly withoutSlots = new Set<number>();
  /** The write-offs that owners have recorded. */
  readonly lost: KeyLoss[] = [];
  /** The number of sidecars that have shut down cleanly. */
  exits = 0;
  reports = 0;
  writes = 0;
  writeMs: number;
  /** How far the wall clock of the owner is ahead. */
  ownerClockAheadMs = 0;
  /** The faults of the network for messages that are sent from now on. */
  faults: Faults | undefined;
  /** The write in progress. It takes effect when it completes or its owner stops. */
  #writing: DueUsage | undefined;
  readonly #priorityOf: WorldOptions['priorityOf'];
  /** What owners have saved, by bucket. */
  readonly #saved = new Map<string, UsageRecord>();
  /** Processes that are not known to be dead, and where they run. */
  readonly #register = new Map<string, number>();
  /** The last reports that replicas keep, by process. */
  readonly #lastReports = new Map<string, SidecarReport>();
  /** The arrival time of the last message in each direction of each link. */
  readonly #arrivesMs = new Map<number, number>();
  readonly #cluster: WorldOptions['cluster'];
  readonly #tuning: WorldOptions['tuning'];
  readonly #repeatPauseMs: number | undefined;
  readonly #transcript: Transcript | undefined;
  readonly #serveAt: (atMs: number) => void;
  #rule: LimitRule;
  #revision = 1;
  #owner: ShardOwner | undefined;
  #handedOver: readonly UsageRecord[] | undefined;
  #heldShares: readonly ShareRecord[] = [];
  #savedSlots: readonly ShareRecord[] = [];
  #isSavingSlots = false;
  #isFinal = false;
  #epoch = 0;
  #processes = 0;

  constructor(options: WorldOptions) {
    const { seed, rule, sidecars, faults, owner, reportMs = 0, priorityOf, cluster } = options;
    this.#transcript = options.transcript;
    this.#tuning = options.tuning;
    this.#repeatPauseMs = options.repeatPauseMs;
    this.auditor = new Auditor(rule);
    this.agenda = cluster?.agenda ?? new Agenda();
    this.#cluster = cluster;
    this.#serveAt = this.agenda.createTimer(() => this.#serve());
    this.#priorityOf = priorityOf;
    this.choices = createChoices(seed);
    this.#rule = rule;
    this.faults = faults;
    this.inbox = new OwnerInbox(this.agenda, reportMs);
    this.writeMs = options.writeMs ?? 0;
    this.startOwner(owner);
    for (let at = 0; at < sidecars; at++) this.start(at, undefined);
  }

  get nowMs(): number {
    return this.agenda.nowMs;
  }

  /** The usage that views show for each key of a budget. Leased units count as remaining. */
  get used(): ReadonlyMap<string, number> {
    const standings = this.#owner?.statusesByKey(this.#rule, this.nowMs) ?? [];
    const { capacity } = this.#rule.shape;
    return new Map(
      Array.from(standings, ({ key, status }) => [key[0] ?? UNKNOWN, capacity - status.remaining]),
    );
  }

  /** The records in the store. */
  get saved(): readonly UsageRecord[] {
    return [...this.#saved.values()];
  }

  /** Advances time by `ms` and returns the calls decided in that time. */
  run(ms: number): DecidedCall[] {
    const before = this.calls.length;
    this.agenda.run(ms);
    return this.calls.slice(before);
  }

  call(at: number, wish: Wish = {}): void {
    const { user = UNKNOWN, units = 1, used = units, lastsMs = 0, by, prefersHold, usedSoFar } = wish;
    const sidecar = this.#sidecar(at);
    if (sidecar.isDead || sidecar.isDraining) return;
    sidecar.openCalls += 1;
    const { unit } = this.#rule;
    const cameMs = this.nowMs;
    const hash = this.choices.between(0, 1e9);
    const call = createCall({ agent: `a${at}`, user, ...by });
    const cost = Object.assign(costOf({ [unit]: units }), amounts({ [unit]: wish.learned ?? units }));
    if (wish.most !== undefined) cost[CEILING + this.#rule.unitIndex] = wish.most;
    const request = {
      call,
      cost,
      metering: 'complete',
      hold: { maxHoldMs: 60_000, hasKnownTimeout: prefersHold, prefersHold },
      callerHash: () => hash,
    } as const;
    sidecar.call(request, ({ reason, denial, hasAsked, isLocal = false, end, reportProgress }) => {
      const isAlone = this.#owner === undefined || this.mute.has(at) || this.deaf.has(at);
      this.calls.push({
        sidecar: at,
        user,
        used,
        cameMs,
        atMs: this.nowMs,
        lastsMs,
        reason,
        denial,
        hasAsked,
        ownClock: isAlone ? { instance: sidecar.instance, nowMs: sidecar.clockMs } : undefined,
      });
      this.#transcript?.add(this.nowMs, `sidecar ${at} ${denial ? 'denies' : 'allows'}`, {
        user,
        units,
        reason: denial?.reason,
        waitMs: denial?.waitMs,
        remaining: denial?.violations.map(({ remaining }) => remaining),
      });
      if (end === undefined) {
        sidecar.openCalls -= 1;
        wish.onEnd?.(false);
        return;
      }
      if (usedSoFar !== undefined)
        this.agenda.at(this.nowMs + 1_000, () => reportProgress?.(amounts({ [unit]: usedSoFar })));
      const ended = this.auditor.allowed(sidecar, { call, reserved: units, used, isLocal }, this.nowMs);
      this.agenda.at(this.nowMs + lastsMs, () => {
        sidecar.openCalls -= 1;
        ended();
        end(amounts({ [unit]: used }));
        wish.onEnd?.(true);
      });
    });
  }

  /** Starts making `perS` calls per second at random times. Skips a call if `wish` returns undefined. */
  keepCalling(at: number, perS: number, wish: () => Wish | undefined = () => ({})): void {
    const next = (afterMs: number): void => {
      const atMs = afterMs - (1_000 * Math.log(this.choices.between(1, 1e9) / 1e9)) / perS;
      this.agenda.at(atMs, () => {
        const wished = wish();
        if (wished !== undefined) this.call(at, wished);
        next(atMs);
      });
    };
    if (perS > 0) next(this.nowMs);
  }

  /** Drops all messages to and from the sidecar until `heal`. */
  cutOff(at: number): void {
    this.#transcript?.add(this.nowMs, `sidecar ${at} is disconnected`);
    this.mute.add(at);
    this.deaf.add(at);
  }

  heal(at: number): void {
    this.#transcript?.add(this.nowMs, `sidecar ${at} is reachable`);
    this.mute.delete(at);
    this.deaf.delete(at);
  }

  kill(at: number): void {
    this.#sidecar(at).isDead = true;
    this.auditor.afterSidecar(this.#sidecar(at), this.nowMs);
  }

  /** Reports the sidecar as dead. */
  bury(at: number): void {
    this.#bury(this.#sidecar(at).instance, 'permanent');
  }

  /** Kills the sidecar and restarts it from its persisted state. */
  restart(at: number): void {
    const dead = this.#sidecar(at);
    this.kill(at);
    this.start(at, dead.kept);
    this.auditor.restarted(dead, this.#sidecar(at));
  }

  /**
   * Shuts the sidecar down cleanly once its calls have ended, and starts a new one. Its last report reaches another
   * replica, even if it does not reach the owner.
   */
  replace(at: number, sidecar = this.#sidecar(at)): void {
    if (sidecar.isDead) return;
    sidecar.isDraining = true;
    if (sidecar.openCalls > 0) {
      this.agenda.at(this.nowMs + 20, () => this.replace(at, sidecar));
      return;
    }
    const [{ instance }, report, owner] = [sidecar, sidecar.leave(), this.#owner];
    this.exits += 1;
    this.#transcript?.add(this.nowMs, `sidecar ${at} shuts down`);
    this.#send(at, 'up', () => this.#applyLastReport(owner, instance, report));
    this.#lastReports.set(instance, report);
    this.#deliver(instance, report);
    // Without an owner, replicas forget a sidecar before its report is applied. That is an exception for rates.
    if (owner === undefined && this.#rule.shape.calendar !== undefined) this.#register.delete(instance);
    else if (this.#register.has(instance)) this.#register.set(instance, -1);
    this.start(at, undefined);
  }

  /** Starts a new sidecar process. Once it reports, the owner knows that all earlier ones are dead. */
  start(at: number, saved: SavedShares | undefined): void {
    const instance = `${this.#processes++}`;
    const clockRate = 1 + this.choices.between(-800, 800) / 1e6;
    const priority = this.#priorityOf?.(at) ?? 'Normal';
    const sidecar: SimulatedSidecar = new SimulatedSidecar({
      tuning: this.#tuning?.sidecar(),
      repeatPauseMs: this.#repeatPauseMs,
      onStep: () => this.auditor.afterSidecar(sidecar, this.nowMs),
      priorities: { namespace: priority, cluster: priority },
      agenda: this.agenda,
      instance,
      rule: this.#rule,
      clockRate,
      kept: saved,
      onSave: (state) => this.#transcript?.add(this.nowMs, `sidecar ${at} saves`, toSharesRecord(state)),
      send: (report) => {
        const owner = this.#owner;
        this.reports += 1;
        this.#transcript?.addReport(this.nowMs, at, report);
        this.#send(at, 'up', () =>
          this.inbox.add(instance, report, () => {
            if (this.#register.has(instance)) owner?.applyReport(instance, report, this.nowMs);
            this.auditor.afterOwner(this.#owner, this.nowMs);
            this.#serveAt(this.nowMs);
          }),
        );
      },
    });
    this.sidecars[at] = sidecar;
    this.#connect(at, sidecar, this.#owner);
  }

  killOwner(): void {
    this.#endWrite();
    this.#transcript?.add(this.nowMs, 'owner ends', this.#handedOver);
    this.#heldShares =
      this.#owner?.takeShareRecords(this.nowMs).filter((share) => !isSlotShare(share)) ?? this.#heldShares;
    this.#owner = undefined;
    this.auditor.afterOwner(undefined, this.nowMs);
    for (const sidecar of this.sidecars) sidecar.disconnect();
  }

  /** Shuts down the owner gracefully, handing over its usage to the next one. */
  stopOwner(): void {
    this.#endWrite();
    this.#listLosses();
    this.#save(this.#owner?.exactUsage(this.nowMs));
    this.#handedOver = this.#owner?.handover(this.nowMs);
    this.#isFinal ||= this.#owner !== undefined;
    this.killOwner();
  }

  /** Deletes all usage from the store. Kill the owner first. */
  forgetUse(): void {
    this.auditor.except('etcd was emptied');
    this.#saved.clear();
    this.#heldShares = [];
  }

  /** Returns a function that restores the store to its current state. Kill the owner before calling that function. */
  backUp(): (spentPercent: number) => void {
    const saved = [...this.#saved.values()];
    const registered = [...this.#register];
    return (spentPercent) => {
      this.auditor.except('etcd was restored');
      this.#saved.clear();
      const records = toRestoredUsage(this.#rule, saved, spentPercent, this.nowMs);
      this.#save({ forgotten: [], records, rows: [], version: 0 });
      [this.#heldShares, this.#savedSlots, this.#isFinal, this.#handedOver] = [[], [], false, undefined];
      this.#register.clear();
      for (const [instance, at] of registered) this.#register.set(instance, at);
    };
  }

  /** Wakes the owner after input that did not come from a sidecar. */
  wakeOwner(): void {
    this.#owner?.wake(this.nowMs, this.nowMs + this.ownerClockAheadMs);
    this.#serveAt(this.nowMs);
  }

  startOwner(more: Partial<OwnerStart> = {}): void {
    this.#epoch += 1;
    this.#transcript?.add(this.nowMs, `owner ${this.#epoch} starts`);
    const past = {
      saved: [...this.#saved.values()],
      isFinal: this.#isFinal,
      // Like `UsageTable.load`, count no refill for the time without an owner.
      handedOver: this.#handedOver?.map((use) => ({ ...use, wallMs: this.nowMs + this.ownerClockAheadMs })),
      heldShares: [...this.#heldShares, ...this.#savedSlots],
      expected: new Set(this.#register.keys()),
      tuning: this.#tuning?.owner(),
      ...more,
    };
    const start = { shard: 0, epoch: this.#epoch, isFirst: this.#epoch === 1, ...past };
    const owner = new ShardOwner(start, { nowMs: this.nowMs, wallMs: this.nowMs + this.ownerClockAheadMs });
    this.#owner = owner;
    this.auditor.afterOwner(undefined, this.nowMs);
    this.#handedOver = undefined;
    this.#isFinal = false;
    owner.apply(
      { revision: this.#revision, rules: [this.#rule], tools: [], priorityRules: PRIORITY_RULES },
      this.nowMs,
    );
    for (const [at, sidecar] of this.sidecars.entries()) this.#connect(at, sidecar, owner);
    for (const [instance, report] of this.#lastReports) this.#deliver(instance, report);
    this.#serveAt(this.nowMs);
  }

  /** The change is persisted as soon as the simulation continues. */
  changeBudget(act: BudgetAction, mayWait: boolean): BudgetResult {
    this.auditor.edited();
    this.#serveAt(this.nowMs);
    return this.#owner?.changeBudgets([act], mayWait, this.nowMs)[0] ?? { outcome: 'pending' };
  }

  /** Changes or removes the limit on its owner and on the given sidecars. */
  edit(rule: LimitRule | undefined, followers: readonly number[]): void {
    const rules = rule === undefined ? [] : [rule];
    this.auditor.edited();
    this.#rule = rule ?? this.#rule;
    this.#revision += 1;
    this.#owner?.apply(
      { revision: this.#revision, rules, tools: [], priorityRules: PRIORITY_RULES },
      this.nowMs,
    );
    for (const at of followers) this.#sidecar(at).apply(rules, this.#revision);
    this.#serveAt(this.nowMs);
  }

  #sidecar(at: number): SimulatedSidecar {
    return this.sidecars[at] as SimulatedSidecar;
  }

  #connect(at: number, sidecar: SimulatedSidecar, owner: ShardOwner | undefined): void {
    if (owner === undefined || owner !== this.#owner || sidecar.isDead) return;
    if (this.mute.has(at) || this.deaf.has(at)) {
      this.agenda.at(this.nowMs + 500, () => this.#connect(at, sidecar, owner));
      return;
    }
    for (const [instance, place] of this.#register)
      if (place === at && instance !== sidecar.instance) this.#bury(instance, 'process', sidecar.instance);
    this.#register.set(sidecar.instance, at);
    sidecar.connect();
  }

  /** Passes a kept report to the current owner. A slow replica may queue it again for the next one. */
  #deliver(instance: string, report: SidecarReport): void {
    const owner = this.#owner;
    if (owner === undefined) return;
    this.agenda.at(this.nowMs + this.choices.between(100, 1_000), () =>
      this.#applyLastReport(owner, instance, report),
    );
    this.agenda.at(this.nowMs + 3_000, () => {
      if (owner === this.#owner && this.#happens(800)) this.#lastReports.delete(instance);
    });
  }

  #applyLastReport(owner: ShardOwner | undefined, instance: string, report: SidecarReport): void {
    if (owner === undefined || owner !== this.#owner) return;
    owner.applyReport(instance, report, this.nowMs);
    this.#bury(instance, 'permanent');
  }

  #bury(instance: string, death: SidecarDeath, successor?: string): void {
    this.#register.delete(instance);
    this.#owner?.removeSidecar(instance, this.nowMs, death, successor);
    this.#serveAt(this.nowMs);
  }

  #listLosses(): void {
    const losses = this.#owner?.takeLosses(this.nowMs) ?? [];
    for (const { units } of losses) this.#transcript?.add(this.nowMs, `owner writes off ${units}`);
    this.lost.push(...losses);
  }

  #write(owner: ShardOwner, due: DueUsage): void {
    this.#listLosses();
    this.#writing = due;
    const end = (): void => {
      if (this.#writing !== due) return;
      this.#endWrite();
      this.writes += 1;
      owner.usageSaved(due, this.nowMs);
      if (this.writeMs > 0) this.#serveAt(this.nowMs);
    };
    if (this.writeMs === 0) end();
    else this.agenda.at(this.nowMs + this.writeMs, end);
  }

  #endWrite(): void {
    this.#save(this.#writing);
    this.#writing = undefined;
  }

  #serve(): void {
    const owner = this.#owner;
    if (owner === undefined) return;
    if (this.ownerClockAheadMs !== 0) this.auditor.except("the owner's clock is wrong");
    if (this.nowMs >= owner.nextWakeMs) owner.wake(this.nowMs, this.nowMs + this.ownerClockAheadMs);
    owner.reconcile(this.nowMs);
    const due = owner.takeDueUsage();
    if (due !== undefined) this.#write(owner, due);
    if (owner.areShareRecordsDue && !this.#isSavingSlots) this.#saveSlots(owner);
    for (const [instance, reply] of owner.takeReplies(this.nowMs)) this.#reply(instance, reply);
    this.#cluster?.serve(owner);
    this.auditor.afterOwner(owner, this.nowMs);
    this.#serveAt(due === undefined ? Math.max(this.nowMs + 1, owner.nextWakeMs) : this.nowMs + 1);
  }

  #reply(instance: string, { leasesSlots, ...known }: OwnerReply): void {
    const at = this.#register.get(instance) ?? -1;
    const reply = leasesSlots && !this.withoutSlots.has(at) ? { ...known, leasesSlots } : known;
    const sidecar = this.sidecars[at];
    this.#transcript?.addReply(this.nowMs, at, reply);
    if (sidecar?.instance === instance)
      this.#send(at, 'down', () => sidecar.take(readReply(toReplyMessage(reply))));
  }

  /** The write takes effect immediately and is acknowledged later. */
  #saveSlots(owner: ShardOwner): void {
    const shares = owner.takeShareRecords(this.nowMs);
    this.#savedSlots = shares.filter(isSlotShare);
    this.#transcript?.add(this.nowMs, 'owner saves slots', this.#savedSlots);
    this.#isSavingSlots = true;
    this.agenda.at(this.nowMs + 300, () => {
      this.#isSavingSlots = false;
      owner.shareRecordsSaved(shares, this.nowMs);
      this.#serveAt(this.nowMs);
    });
  }

  #save(due: DueUsage | undefined): void {
    const nameOf = ({ kind, key }: BucketName): string => JSON.stringify([kind, key]);
    if (due !== undefined)
      this.#transcript?.add(this.nowMs, 'owner saves', [...due.forgotten, ...due.records]);
    for (const name of due?.forgotten ?? []) this.#saved.delete(nameOf(name));
    for (const record of due?.records ?? []) this.#saved.set(nameOf(record), record);
  }

  #send(at: number, direction: 'up' | 'down', deliver: () => void): void {
    const { lost = 0, doubled = 0, late = 0 } = this.faults ?? {};
    const [cut, way] = direction === 'up' ? [this.mute, at] : [this.deaf, -1 - at];
    if (cut.has(at) || this.#happens(lost)) return;
    for (let copies = this.#happens(doubled) ? 2 : 1; copies > 0; copies--) {
      const delayMs = this.choices.between(1, this.#happens(late) ? 3_000 : 50);
      const atMs = Math.max(this.nowMs + delayMs, this.#arrivesMs.get(way) ?? 0);
      if (this.faults === undefined) this.#arrivesMs.set(way, atMs);
      this.agenda.at(atMs, deliver);
    }
  }

  #happens(thousandths: number): boolean {
    return thousandths > 0 && this.choices.between(1, 1_000) <= thousandths;
  }
}
