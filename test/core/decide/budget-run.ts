// Simulates streams that call repeatedly until their shared budget is exhausted. Uses virtual time, and the real
// decider and estimates.

import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { createModelCost, TYPICAL } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { CappedCall, SentCap } from '../../../core/decide/output-cap.ts';
import { type EstimateInput, Estimator, INPUT_MARGIN } from '../../../core/estimate/estimator.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { HeldCall } from '../../../core/queue/hold-queue.ts';
import { ruleOf } from '../policy/planned-rules.ts';
import { amounts, costOf as amountsOf, createCall, createRule } from '../sample-rules.ts';
import {
  type AgentName,
  capOf,
  type DrawnCall,
  drawCall,
  randomFrom,
  type Stream,
  WORKLOADS,
  type Workload,
} from '../workloads.ts';
import { createDecider } from './obedient-callers.ts';

/** Micro-dollars per token. */
const OUTPUT_PRICE = 5;

const PROGRESS_MS = 1_000;

/** The number of calls per agent that train the estimator beforehand. */
const EARLIER_CALLS = 300;

/**
 * The reservation strategy: one of Flyball's or, for comparison, reserving nothing or the model's maximum output.
 * `Learned` is what a policy gets by default. `WhenUncertain` and `Never` are those values of `assumeMaxCost`.
 */
export type Law = keyof typeof LAWS;

const DEFAULT = ruleOf({
  unit: 'USD',
  rates: undefined,
  budget: { limit: '1', period: 'Total' },
}).assumeMaxCost;

const LAWS = {
  Learned: { reserve: 'Learned', ...(DEFAULT && { assumeMaxCost: DEFAULT }) },
  WhenUncertain: { reserve: 'Learned', assumeMaxCost: 'WhenUncertain' },
  Never: { reserve: 'Learned' },
  Strict: { reserve: 'Strict' },
  afterwards: { reserve: 'Learned' },
  maximum: { reserve: 'Strict' },
} satisfies Record<string, Partial<LimitRule>>;

/**
 * What is known at the start, and how the traffic changes. `fanOutFrom` and `longFrom` are the spent fractions of the
 * budget from which all streams run instead of one, and from which responses use at least half of their cap.
 */
export const SITUATIONS = {
  steady: { isCold: false, fanOutFrom: 0, longFrom: Number.POSITIVE_INFINITY },
  cold: { isCold: true, fanOutFrom: 0, longFrom: Number.POSITIVE_INFINITY },
  'cold, long': { isCold: true, fanOutFrom: 0, longFrom: 0 },
  'long fan-out': { isCold: false, fanOutFrom: 0.3, longFrom: 0.3 },
  'all turn long': { isCold: false, fanOutFrom: 0, longFrom: 0.3 },
};
export type Situation = keyof typeof SITUATIONS;

/** The maximum output of a model, in tokens. */
const MODEL_MAXIMUM = 128_000;

export type BudgetRunOptions = {
  readonly workload: Workload;
  /** The budget, in multiples of the mean call cost. */
  readonly calls: number;
  readonly streams: number;
  readonly seed: number;
  readonly law: Law;
  /** `steady` if absent. */
  readonly situation?: Situation;
};

/** The outcome of running a budget until it is exhausted. */
export type BudgetEnd = {
  /** The overshoot in multiples of the mean call cost. Negative if part of the budget was unspent. */
  readonly over: number;
  /** The overshoot in multiples of the most expensive call that was made. */
  readonly overLargest: number;
  /** The time until half of the budget was spent. */
  readonly halfMs: number;
  /** Permanent denials issued while the budget still covered the agent's typical call. */
  readonly falseDenials: number;
  /** Responses truncated by a lowered output cap. */
  readonly cut: number;
};

type Caller = { readonly agent: AgentName; readonly stream: Stream; readonly number: number };
type Due = { readonly atMs: number; readonly act: () => void };

function costOf({ inputTokens, outputTokens }: DrawnCall): number {
  return inputTokens + OUTPUT_PRICE * outputTokens;
}

const meanCosts = new Map<Workload, number>();

/** In a mixed workload, each stream is weighted by its call frequency. */
function meanCostOf(workload: Workload): number {
  const known = meanCosts.get(workload);
  if (known !== undefined) return known;
  const random = randomFrom(1);
  let [cost, calls] = [0, 0];
  for (const agent of WORKLOADS[workload]) {
    const stream = { turnsLeft: 0, context: 0 };
    for (let ms = 0; ms < 5e7; calls++) {
      const call = drawCall(agent, random, stream);
      cost += costOf(call);
      ms += lastsMs(call) + 1_000;
    }
  }
  meanCosts.set(workload, cost / calls);
  return cost / calls;
}

function lastsMs({ firstTokenMs, outputTokens, tokensPerMs }: DrawnCall): number {
  return Math.ceil(firstTokenMs + outputTokens / tokensPerMs);
}

class BudgetRun {
  readonly #random: () => number;
  readonly #limit: number;
  readonly #decider: Decider;
  readonly #estimator = new Estimator();
  readonly #law: Law;
  readonly #held = new Map<HeldCall, (decision: Decision) => void>();
  readonly #due: Due[] = [];
  readonly #situation: (typeof SITUATIONS)[Situation];
  readonly #unstarted: Caller[] = [];
  #nowMs = 0;
  #spent = 0;
  #open = 0;
  #falseDenials = 0;
  #cut = 0;
  #largest = 1;
  #halfMs = 0;

  constructor({ workload, calls, seed, law, situation = 'steady' }: BudgetRunOptions) {
    this.#situation = SITUATIONS[situation];
    this.#law = law;
    this.#random = randomFrom(seed);
    this.#limit = Math.round(calls * meanCostOf(workload));
    this.#decider = createDecider([budgetOf(this.#limit, law)]);
    if (this.#situation.isCold) return;
    for (const agent of WORKLOADS[workload]) this.#teach(agent, randomFrom(seed + 1e6));
  }

  start(caller: Caller): void {
    if (caller.number > 0 && this.#spent < this.#situation.fanOutFrom * this.#limit)
      this.#unstarted.push(caller);
    else this.#after(200 * this.#random(), () => this.#call(caller));
  }

  finish(): Omit<BudgetEnd, 'over'> & { readonly overCost: number } {
    for (;;) {
      const atMs = Math.min(this.#due[0]?.atMs ?? Number.POSITIVE_INFINITY, this.#decider.nextWakeMs());
      if (atMs === Number.POSITIVE_INFINITY) break;
      this.#nowMs = Math.max(this.#nowMs, atMs);
      while (this.#due[0] !== undefined && this.#due[0].atMs <= this.#nowMs) this.#due.shift()?.act();
      for (const { held, decision } of this.#decider.wake(this.#nowMs)) {
        this.#held.get(held)?.(decision);
        this.#held.delete(held);
      }
    }
    const overCost = this.#spent - this.#limit;
    return {
      overCost,
      overLargest: overCost / this.#largest,
      halfMs: this.#halfMs,
      falseDenials: this.#falseDenials,
      cut: this.#cut,
    };
  }

  #teach(agent: AgentName, random: () => number): void {
    const stream = { turnsLeft: 0, context: 0 };
    for (let i = 0; i < EARLIER_CALLS; i++) this.#learn(agent, drawCall(agent, random, stream));
  }

  #learn(agent: AgentName, { inputTokens, outputTokens }: DrawnCall): void {
    const usage = { inputTokens, outputTokens, cacheReadTokens: 0, cacheWriteTokens: 0 };
    this.#estimator.learn(toInput(agent), usage);
  }

  #after(ms: number, act: () => void): void {
    const atMs = this.#nowMs + Math.ceil(ms);
    let at = this.#due.length;
    while (at > 0 && (this.#due[at - 1] as Due).atMs > atMs) at--;
    this.#due.splice(at, 0, { atMs, act });
  }

  #call(caller: Caller): void {
    const drawn = drawCall(caller.agent, this.#random, caller.stream);
    const isLong = this.#spent >= this.#situation.longFrom * this.#limit;
    const outputTokens = isLong
      ? Math.ceil((capOf(caller.agent) * (1 + this.#random())) / 2)
      : drawn.outputTokens;
    this.#ask(caller, { ...drawn, outputTokens });
  }

  #ask(caller: Caller, drawn: DrawnCall): void {
    const { agent, number } = caller;
    // The input estimate is accurate to about 5 %.
    const input = Math.ceil(drawn.inputTokens * (0.92 + 0.16 * this.#random()));
    const request = {
      ...this.#chargeOf(agent, input),
      call: createCall({ agent, session: `s${number}` }),
      metering: 'complete',
      hold: { maxHoldMs: 60_000, hasKnownTimeout: true, maxBudgetWaitMs: 150_000 },
      callerHash: () => number,
    } as const;
    const decided = (decision: Decision): void => {
      if (decision.kind === 'allow') {
        this.#run(caller, this.#cap(drawn, decision.cap), { input, reservation: decision.reservation });
        return;
      }
      const waitMs = decision.kind === 'deny' ? decision.denial.waitMs : 0;
      if (waitMs > 0) this.#after(waitMs, () => this.#ask(caller, drawn));
      else if (this.#limit - this.#spent - this.#open >= Math.max(typicalOf(request), costOf(drawn)))
        this.#falseDenials += 1;
    };
    const decision = this.#decider.decide(request, this.#nowMs);
    if (decision.kind === 'hold') this.#held.set(decision.held, decided);
    else decided(decision);
  }

  /** Truncates the response at the request's output cap. */
  #cap(drawn: DrawnCall, cap: SentCap | undefined): DrawnCall {
    if (cap === undefined || drawn.outputTokens <= cap.tokens) return drawn;
    this.#cut += 1;
    return { ...drawn, outputTokens: cap.tokens };
  }

  /** The reservation for a call with this input size, and how its cap may be lowered. */
  #chargeOf(agent: AgentName, input: number): CappedCall {
    if (this.#law === 'afterwards') return { cost: amountsOf({ USD: 1 }) };
    if (this.#law === 'maximum') return { cost: amountsOf({ USD: input + OUTPUT_PRICE * MODEL_MAXIMUM }) };
    const { learned, typical, ...rest } = this.#estimator.estimate(toInput(agent));
    const known = Math.floor(input / 2);
    const tokens = {
      ...rest,
      learned: { input, cacheReads: 0, output: learned.output },
      typical: { input, cacheReads: 0, output: typical.output },
      known: { input: known, cacheReads: 0, output: 0 },
    };
    const cap = capOf(agent);
    const inputMicros = Math.ceil(INPUT_MARGIN * input);
    const cost = createModelCost(tokens, {
      learned: input + OUTPUT_PRICE * learned.output,
      typical: input + OUTPUT_PRICE * typical.output,
      strict: inputMicros + OUTPUT_PRICE * cap,
      knownLearned: known,
      knownStrict: known + OUTPUT_PRICE * cap,
    });
    const output = {
      tokens: cap,
      least: this.#estimator.usefulOutput(toInput(agent), 'alone'),
      leastBeside: this.#estimator.usefulOutput(toInput(agent), 'beside'),
      isKept: true,
      price: { inputMicros, outputMicrosPerMTok: OUTPUT_PRICE * 1e6 },
    };
    return { cost, output };
  }

  #run(caller: Caller, drawn: DrawnCall, at: { readonly input: number; readonly reservation: number }): void {
    const endMs = this.#nowMs + lastsMs(drawn);
    const startMs = this.#nowMs;
    this.#open += costOf(drawn);
    const reportProgress = (): void => {
      if (this.#nowMs >= endMs) return;
      this.#reportProgress(caller.agent, drawn, { ...at, ranMs: this.#nowMs - startMs });
      this.#after(PROGRESS_MS, reportProgress);
    };
    if (this.#law !== 'afterwards') this.#after(PROGRESS_MS, reportProgress);
    this.#after(lastsMs(drawn), () => {
      this.#open -= costOf(drawn);
      if (2 * this.#spent < this.#limit) this.#halfMs = this.#nowMs;
      this.#spent += costOf(drawn);
      this.#largest = Math.max(this.#largest, costOf(drawn));
      for (const other of this.#unstarted.splice(0)) this.start(other);
      this.#decider.settle(at.reservation, amounts({ USD: costOf(drawn) }), this.#nowMs);
      this.#learn(caller.agent, drawn);
      this.#estimator.learnSpeed(toInput(caller.agent), drawn.outputTokens, lastsMs(drawn));
      this.#after(300 + 1_000 * this.#random(), () => this.#call(caller));
    });
  }

  #reportProgress(
    agent: AgentName,
    { isHidden, firstTokenMs, tokensPerMs }: DrawnCall,
    {
      input,
      reservation,
      ranMs,
    }: { readonly input: number; readonly reservation: number; readonly ranMs: number },
  ): void {
    const shown = isHidden ? 0 : Math.ceil(Math.max(0, ranMs - firstTokenMs) * tokensPerMs);
    const seen = isHidden ? this.#estimator.unseenOutput(toInput(agent), ranMs) : shown;
    const used = amounts({ USD: input + OUTPUT_PRICE * shown });
    const held = amounts({
      USD: input + OUTPUT_PRICE * this.#estimator.outputToReserve(toInput(agent), seen),
    });
    this.#decider.reportProgress(reservation, used, this.#nowMs, held);
  }
}

function typicalOf({ cost }: CappedCall): number {
  return cost[TYPICAL + UNIT_INDEX.USD] ?? 0;
}

function budgetOf(limit: number, law: Law): LimitRule {
  const calendar = { period: 'Total', timeZone: 'UTC' } as const;
  const shape = { capacity: limit, limit, windowMs: BUDGET_WINDOW_MS, calendar };
  return createRule({ unit: 'USD', shape, ...LAWS[law], maxWaitMs: 2_000, maxEndWaitMs: 60_000 });
}

function toInput(agent: AgentName): EstimateInput {
  return {
    agent,
    model: 'm',
    features: undefined,
    bodyBytes: 0,
    maxOutputTokens: capOf(agent),
    modelMaxOutputTokens: undefined,
  };
}

/** Runs until the budget is exhausted. */
export function runBudget(options: BudgetRunOptions): BudgetEnd {
  const run = new BudgetRun(options);
  const agents = WORKLOADS[options.workload];
  for (let number = 0; number < options.streams; number++) {
    const agent = agents[number % agents.length] as AgentName;
    run.start({ agent, number, stream: { turnsLeft: 0, context: 0 } });
  }
  const { overCost, ...end } = run.finish();
  return { over: overCost / meanCostOf(options.workload), ...end };
}
