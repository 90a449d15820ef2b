// Whole sidecars, each with a decider of its own, and the owner of one shard, in virtual time over a bad network. The meter sees
// every call at the moment at which its sidecar admits it.

import { createRequestCost } from '../../../core/cost.ts';
import type { Decider } from '../../../core/decide.ts';
import type { DecideRequest } from '../../../core/decide-request.ts';
import type { Decision } from '../../../core/decision.ts';
import type { BucketName, UseRecord } from '../../../core/engine/durable-use.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { Borrower } from '../../../core/quota/borrower.ts';
import { shardOf } from '../../../core/quota/shard.ts';
import { ShardOwner } from '../../../core/quota/shard-owner.ts';
import { toSharedCall } from '../../../core/quota/shared-call.ts';
import { TICK_MS } from '../../../core/share/sidecar/share-holder.ts';
import { type Choices, createChoices } from '../../../scripts/corpus/random.ts';
import { readReply, toReplyMessage } from '../../../wire/reply-message.ts';
import { readReport, toReportMessage } from '../../../wire/report-message.ts';
import { createDecider } from '../obedient-callers.ts';
import { type Faults, LossyNetwork } from '../quota/lossy-network.ts';
import { createCall } from '../sample-rules.ts';

export type SharedOptions = {
  readonly seed: number;
  /** As the owner has it. */
  readonly rule: LimitRule;
  /** Calls a second at each sidecar. */
  readonly callsPerS: readonly number[];
  readonly faults: Faults;
  readonly crashEveryMs: number;
  /** As in DeciderBounds. */
  readonly spreads?: boolean;
};

const STEP_MS = 2;
const TAKEOVER_MS = 5_000;

type SimulatedSidecar = {
  readonly decider: Decider;
  readonly borrower: Borrower;
  readonly offsetMs: number;
  readonly rate: number;
  readonly waiting: Map<number, DecideRequest>;
};

/** One run. */
export class SharedWorld {
  /** When each sidecar admitted a call. */
  readonly admitted: { readonly atMs: number; readonly sidecar: number }[] = [];
  calls = 0;
  asked = 0;
  reports = 0;
  readonly #options: SharedOptions;
  readonly #choices: Choices;
  readonly #network: LossyNetwork;
  readonly #sidecars: readonly SimulatedSidecar[];
  #rule: LimitRule;
  /** What owners have saved, by bucket. */
  readonly #saved = new Map<string, UseRecord>();
  #owner: ShardOwner | undefined;
  #epoch = 0;
  #nowMs = 0;
  #takeoverMs = 0;
  #crashMs: number;

  constructor(options: SharedOptions) {
    this.#options = options;
    this.#rule = options.rule;
    this.#choices = createChoices(options.seed);
    this.#network = new LossyNetwork(this.#choices, options.faults);
    this.#crashMs = options.crashEveryMs;
    this.#sidecars = options.callsPerS.map(() => {
      const decider = createDecider([{ ...options.rule, shared: true }], [], options.spreads);
      return {
        decider,
        borrower: new Borrower(0, decider.sharesOf(shardOf(options.rule))),
        offsetMs: this.#choices.between(1_000, 1e6),
        rate: 1 + this.#choices.between(-800, 800) / 1e6,
        waiting: new Map(),
      };
    });
  }

  run(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += STEP_MS) {
      if (this.#nowMs >= this.#crashMs) this.#crash();
      if (this.#owner === undefined && this.#nowMs >= this.#takeoverMs) this.#takeOver();
      this.#network.run(this.#nowMs);
      for (const [at, sidecar] of this.#sidecars.entries()) this.#act(sidecar, at);
      this.#serve();
    }
  }

  /** The limit is gone, and no sidecar takes the policies that say so. */
  removeLimit(): void {
    this.#owner?.apply({ revision: 2, rules: [], tools: [] }, this.#nowMs);
  }

  /** Nobody owns the limit any more. */
  removeOwner(): void {
    this.#owner = undefined;
    this.#takeoverMs = Number.POSITIVE_INFINITY;
  }

  /** Puts other numbers into force, everywhere at once. */
  edit(rule: LimitRule): void {
    this.#rule = rule;
    this.#owner?.apply({ revision: 2, rules: [rule], tools: [] }, this.#nowMs);
    for (const sidecar of this.#sidecars) {
      const rules = [{ ...rule, shared: true }];
      sidecar.decider.apply({ revision: 2, rules, tools: [] }, this.#localMs(sidecar));
    }
  }

  #crash(): void {
    this.#owner = undefined;
    this.#takeoverMs = this.#nowMs + TAKEOVER_MS;
    this.#crashMs += this.#options.crashEveryMs;
  }

  #takeOver(): void {
    this.#epoch += 1;
    const expected = new Set(this.#epoch === 1 ? [] : this.#sidecars.map((_, at) => `${at}`));
    const { spreads = false } = this.#options;
    const start = {
      shard: 0,
      epoch: this.#epoch,
      isFirst: false,
      saved: [...this.#saved.values()],
      expected,
      spreads,
    };
    this.#owner = new ShardOwner(start, { nowMs: this.#nowMs, wallMs: this.#nowMs });
    this.#owner.apply({ revision: 1, rules: [this.#rule], tools: [] }, this.#nowMs);
    for (const { borrower } of this.#sidecars) borrower.repeat();
  }

  #act(sidecar: SimulatedSidecar, at: number): void {
    const perStep = ((this.#options.callsPerS[at] as number) * STEP_MS) / 1_000;
    const nowMs = this.#localMs(sidecar);
    if (this.#choices.between(1, 1e6) <= perStep * 1e6) this.#call(sidecar, at, nowMs);
    if (this.#nowMs % TICK_MS === 0) {
      sidecar.decider.sharesOf(shardOf(this.#options.rule))?.tick(nowMs);
    }
    const said = sidecar.borrower.takeReport(1, nowMs);
    if (said === undefined) return;
    const report = readReport(toReportMessage(said));
    this.reports += 1;
    this.#network.send(this.#nowMs, () => this.#owner?.take(`${at}`, report, this.#nowMs));
  }

  #call(sidecar: SimulatedSidecar, at: number, nowMs: number): void {
    this.calls += 1;
    const hash = this.#choices.between(0, 1e9);
    const call = createCall({ agent: `a${at}` });
    const cost = createRequestCost();
    const request: DecideRequest = { call, cost, metering: 'complete', maxHoldMs: 0, callerHash: () => hash };
    this.#take(sidecar, at, request, sidecar.decider.decide(request, nowMs));
  }

  #take(sidecar: SimulatedSidecar, at: number, request: DecideRequest, decision: Decision): void {
    if (decision.kind === 'admit') {
      this.admitted.push({ atMs: this.#nowMs, sidecar: at });
      sidecar.decider.settle(decision.reservation, undefined, this.#localMs(sidecar));
    }
    if (decision.kind !== 'ask') return;
    this.asked += 1;
    const { call, cost, metering, maxHoldMs, callerHash } = request;
    const terms = { call: toSharedCall(call), cost, metering, maxHoldMs, callerHash: callerHash() };
    const id = sidecar.borrower.ask({ ...terms, rules: [this.#options.rule.id] });
    sidecar.waiting.set(id, request);
  }

  #serve(): void {
    const owner = this.#owner;
    if (owner === undefined) return;
    if (this.#nowMs >= owner.nextWakeMs) owner.wake(this.#nowMs, this.#nowMs);
    this.#save(owner);
    for (const [name, said] of owner.takeReplies(this.#nowMs)) {
      const reply = readReply(toReplyMessage(said));
      const at = Number(name);
      const sidecar = this.#sidecars[at] as SimulatedSidecar;
      this.#network.send(this.#nowMs, () => {
        for (const answer of sidecar.borrower.take(reply, this.#localMs(sidecar)))
          this.#answered(sidecar, at, answer.id, answer.kind === 'granted');
      });
    }
  }

  #save(owner: ShardOwner): void {
    const due = owner.takeDueUse();
    if (due === undefined) return;
    const nameOf = ({ ruleId, kind, key }: BucketName): string => JSON.stringify([ruleId, kind, key]);
    for (const name of due.forgotten) this.#saved.delete(nameOf(name));
    for (const record of due.records) this.#saved.set(nameOf(record), record);
    owner.useSaved(due, this.#nowMs);
  }

  #answered(sidecar: SimulatedSidecar, at: number, id: number, isGranted: boolean): void {
    const request = sidecar.waiting.get(id);
    sidecar.waiting.delete(id);
    if (request === undefined) throw new Error('an ask was answered twice');
    if (!isGranted) return;
    const terms = { kind: 'granted', rules: new Set([this.#options.rule.id]) } as const;
    this.#take(sidecar, at, request, sidecar.decider.decide({ ...request, terms }, this.#localMs(sidecar)));
    sidecar.borrower.end(id, undefined);
  }

  #localMs({ offsetMs, rate }: SimulatedSidecar): number {
    return Math.floor(offsetMs + this.#nowMs * rate);
  }
}
