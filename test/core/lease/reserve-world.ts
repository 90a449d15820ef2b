// Sidecars and owners of one shard in virtual time, with an independent meter that records each call when its sidecar
// forwards it.

import { type CallCost, NOTHING } from '../../../core/call/cost.ts';
import { createCostVector, UNIT_INDEX } from '../../../core/call/unit.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import { ReserveClient } from '../../../core/lease/sidecar/reserve-client.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { type Choices, createChoices } from '../../../scripts/corpus/random.ts';
import { Disk } from '../decide/crashing-process.ts';
import { costOf, createCall } from '../sample-rules.ts';
import { type Faults, LossyNetwork } from './lossy-network.ts';
import { assertOwnerEquations } from './owner-equations.ts';

/** One call as the meter saw it. */
export type MeteredCall = {
  readonly atMs: number;
  readonly reserved: number;
  readonly sidecar: number;
  /** When the call ended, or undefined while it is running. */
  endedMs: number | undefined;
  used: number;
};

export type WorldOptions = {
  readonly seed: number;
  readonly rules: readonly LimitRule[];
  readonly sidecars: number;
  readonly faults: Faults;
  /** The total calls per second across sidecars, and the maximum reservation per call. */
  readonly callsPerS: number;
  readonly maxTokens: number;
  readonly maxHoldMs: number;
  /** The interval between owner crashes, or Infinity for none. */
  readonly crashEveryMs: number;
};

const STEP_MS = 5;

/** The time from an owner's crash until its claim has expired and a successor has taken over. */
const TAKEOVER_MS = 5_000;

type SimulatedSidecar = {
  client: ReserveClient;
  /** Each clock has its own offset and drift. */
  readonly offsetMs: number;
  readonly rate: number;
  readonly waiting: Map<number, number>;
  readonly running: { readonly id: number; readonly call: MeteredCall; readonly endsMs: number }[];
};

/** One simulation run. */
export class ReserveWorld {
  readonly calls: MeteredCall[] = [];
  refused = 0;
  /** The units reserved by calls that were in flight when an owner crashed. */
  reservedAtCrashes = 0;
  crashes = 0;
  messages = 0;
  readonly #options: WorldOptions;
  readonly #choices: Choices;
  readonly #network: LossyNetwork;
  readonly #sidecars: SimulatedSidecar[];
  readonly #disk = new Disk();
  #owner: ShardOwner | undefined;
  #epoch = 0;
  #nowMs = 0;
  #takeoverMs = 0;
  #crashMs: number;

  constructor(options: WorldOptions) {
    this.#options = options;
    this.#choices = createChoices(options.seed);
    this.#network = new LossyNetwork(this.#choices, options.faults);
    this.#sidecars = Array.from({ length: options.sidecars }, () => ({
      client: new ReserveClient(0),
      offsetMs: this.#choices.between(0, 1e6),
      rate: 1 + this.#choices.between(-800, 800) / 1e6,
      waiting: new Map(),
      running: [],
    }));
    this.#crashMs = options.crashEveryMs;
  }

  /** Advances time by `ms`. */
  run(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += STEP_MS) {
      if (this.#nowMs >= this.#crashMs) this.#crash();
      if (this.#owner === undefined && this.#nowMs >= this.#takeoverMs) this.#takeOver();
      this.#network.run(this.#nowMs);
      for (const sidecar of this.#sidecars) this.#act(sidecar);
      this.#serve();
    }
  }

  #crash(): void {
    this.#owner = undefined;
    this.crashes += 1;
    for (const { running, waiting } of this.#sidecars) {
      for (const { call } of running) this.reservedAtCrashes += call.reserved;
      for (const reserved of waiting.values()) this.reservedAtCrashes += reserved;
    }
    this.#takeoverMs = this.#nowMs + TAKEOVER_MS;
    this.#crashMs += this.#options.crashEveryMs;
  }

  #takeOver(): void {
    this.#epoch += this.#choices.between(1, 9);
    const expected = new Set(this.#epoch < 10 ? [] : this.#sidecars.map((_, at) => `${at}`));
    const start = { shard: 0, epoch: this.#epoch, isFirst: false, saved: this.#disk.records, expected };
    this.#owner = new ShardOwner(start, { nowMs: this.#nowMs, wallMs: 7 * HOUR_MS + this.#nowMs });
    this.#owner.apply({ revision: 1, rules: this.#options.rules, tools: [] }, this.#nowMs);
    for (const { client } of this.#sidecars) client.repeat();
  }

  #act(sidecar: SimulatedSidecar): void {
    const { client, waiting, running } = sidecar;
    const perStep = (this.#options.callsPerS * STEP_MS) / 1_000 / this.#options.sidecars;
    if (this.#choices.between(1, 1e6) <= perStep * 1e6) {
      const tokens = this.#choices.between(1, this.#options.maxTokens);
      const id = client.reserve(
        {
          rules: this.#options.rules.map((rule) => rule.id),
          call: createCall(),
          cost: toCost(tokens),
          metering: 'complete',
          maxHoldMs: this.#options.maxHoldMs,
          callerHash: this.#choices.between(0, 1e9),
        },
        this.#localMs(sidecar),
        this.#options.rules,
      );
      waiting.set(id, tokens);
    }
    for (const ended of running.filter(({ endsMs }) => endsMs <= this.#nowMs)) {
      running.splice(running.indexOf(ended), 1);
      ended.call.endedMs = this.#nowMs;
      ended.call.used = this.#choices.between(0, ended.call.reserved);
      const used = createCostVector();
      used[UNIT_INDEX.Requests] = 1;
      used[UNIT_INDEX.TotalTokens] = ended.call.used;
      client.end(ended.id, used);
    }
    const report = client.takeReport(1, this.#localMs(sidecar));
    if (report === undefined) return;
    this.messages += 1;
    const at = this.#sidecars.indexOf(sidecar);
    this.#network.send(this.#nowMs, () => this.#owner?.applyReport(`${at}`, report, this.#nowMs));
  }

  #serve(): void {
    const owner = this.#owner;
    if (owner === undefined) return;
    owner.wake(this.#nowMs, 7 * HOUR_MS + this.#nowMs);
    assertOwnerEquations(owner);
    const due = owner.takeDueUsage();
    if (due !== undefined) {
      // A write may succeed even if its acknowledgement is lost.
      this.#network.send(this.#nowMs, () => this.#disk.save(due));
      this.#network.send(this.#nowMs + 25, () => {
        if (this.#owner === owner) this.#saved(owner, due);
      });
    }
    for (const [name, reply] of owner.takeReplies(this.#nowMs)) {
      this.messages += 1;
      const sidecar = this.#sidecars[Number(name)] as SimulatedSidecar;
      this.#network.send(this.#nowMs, () => {
        for (const answer of sidecar.client.applyReply(reply, this.#localMs(sidecar)))
          this.#answered(sidecar, answer.id, answer.kind === 'granted');
      });
    }
  }

  #saved(owner: ShardOwner, due: Parameters<ShardOwner['usageSaved']>[0]): void {
    this.#disk.save(due);
    owner.usageSaved(due, this.#nowMs);
  }

  #answered(sidecar: SimulatedSidecar, id: number, isGranted: boolean): void {
    const reserved = sidecar.waiting.get(id);
    if (reserved === undefined) throw new Error('an ask was answered twice');
    sidecar.waiting.delete(id);
    if (!isGranted) {
      this.refused += 1;
      return;
    }
    const call = {
      atMs: this.#nowMs,
      reserved,
      sidecar: this.#sidecars.indexOf(sidecar),
      endedMs: undefined,
      used: reserved,
    };
    this.calls.push(call);
    sidecar.running.push({ id, call, endsMs: this.#nowMs + this.#choices.between(5, 2_000) });
  }

  #localMs({ offsetMs, rate }: SimulatedSidecar): number {
    return Math.floor(offsetMs + this.#nowMs * rate);
  }
}

function toCost(tokens: number): CallCost {
  const cost = costOf({ Requests: 1, TotalTokens: tokens, Concurrency: 1 });
  return Array.from({ length: NOTHING + 1 }, (_, at) => cost[at] as number);
}
