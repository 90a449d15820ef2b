// Runs a sidecar's governor and admission steps in virtual time. This file replaces only the HTTP front end. It submits
// calls, extends the reservations of allowed calls, and settles them. It makes no decisions itself.

import { UNKNOWN } from '../../core/call/call.ts';
import { HOUR_MS } from '../../core/common/time-units.ts';
import { actualOf } from '../../core/decide/settlement.ts';
import type { SweepPace } from '../../core/key/key-table.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { ConversationTurn } from '../../core/runaways/conversation.ts';
import { toQuarantineAction } from '../../core/runaways/quarantine.ts';
import {
  causeOfField,
  causeOfRule,
  type OutcomeCause,
  type SimulatedCall,
  type SimulatedOutcome,
} from '../../core/simulate/simulated-call.ts';
import type { SimulationPlan } from '../../core/simulate/simulation-plan.ts';
import { CounterSeries } from '../../lib/runtime/telemetry.ts';
import { Admission, type AdmissionContext, Admissions } from '../../sidecar/call/admission.ts';
import type { EditableModelCall } from '../../sidecar/call/admission-step.ts';
import type { AllowedCall } from '../../sidecar/call/allowed-call.ts';
import type { CallRequest } from '../../sidecar/call/call-request.ts';
import { MAX_BUDGET_WAIT_MS } from '../../sidecar/call/deadline.ts';
import { Governor } from '../../sidecar/call/governor.ts';
import { NO_WAIT, type Waited } from '../../sidecar/call/waited.ts';
import { PROGRESS_INTERVAL_MS } from '../../sidecar/front-ends/http/http-proxy.ts';
import type { Prices } from '../../sidecar/protocol/meter/prices.ts';
import { ToolMeter } from '../../sidecar/protocol/meter/tool-meter.ts';
import { DECIDER_BOUNDS } from '../../sidecar/start/bounds.ts';
import { RunawayWatch } from '../../sidecar/steps/runaways/runaway-watch.ts';
import { createSteps } from '../../sidecar/steps/steps.ts';
import { type SimulatedCharge, SimulatedMeter } from './simulated-meter.ts';
import { VirtualTime } from './virtual-time.ts';

/**
 * The client that makes a call. It determines how long the call may be held, how a retry is recognized, and which
 * conversation the call belongs to.
 */
export type SimulatedCaller = Pick<CallRequest, 'hold' | 'toRepeatable'> & {
  readonly turn?: ConversationTurn;
};

export type SimulationOptions = {
  readonly plan: SimulationPlan;
  readonly prices: Prices;
  /** The wall clock at the start. */
  readonly startMs: number;
  /** Called when `anomaly` sends an alert. */
  readonly onRunaway?: () => void;
};

type RunningCall = {
  readonly allowed: AllowedCall;
  readonly metered: SimulatedCharge;
  readonly endMs: number;
};

/**
 * Idle keys are evicted later than in a real sidecar, whose 17,000 sweeps a day would take most of a simulation's time.
 * Eviction drops only the retry times that a bucket has promised. But `resetAfterIdle` needs frequent sweeps, to notice
 * that a key is still in use.
 */
function sweepPaceOf({ policies }: SimulationPlan): SweepPace {
  const resetsWhenIdle = policies.rules.some(({ idleMs }) => idleMs !== undefined);
  return resetsWhenIdle ? { sweptAtOnce: 512 } : { sweepEveryMs: HOUR_MS };
}

const ignore = (): void => undefined;

/** A placeholder metric that is never read. */
const UNCOUNTED = { at: () => new CounterSeries() };

export class SimulatedSidecar {
  readonly time: VirtualTime;
  readonly #options: SimulationOptions;
  readonly #meter: SimulatedMeter;
  readonly #context: AdmissionContext;
  readonly #running = new Set<RunningCall>();
  /** The running calls that are charged for their time. */
  #timedCalls = 0;
  /** How long the most recently denied call waited. It is stored here because the denial result does not include it. */
  #deniedAfter = NO_WAIT;

  constructor(options: SimulationOptions) {
    const clock = new VirtualTime(options.startMs, () => this.#timedCalls > 0 || this.#isHolding());
    const governor = new Governor({ ...DECIDER_BOUNDS, ...sweepPaceOf(options.plan) }, clock);
    const runaways = createRunawayWatch(governor, clock, options.onRunaway ?? ignore);
    this.time = clock;
    this.#options = options;
    this.#meter = new SimulatedMeter(options.prices);
    this.#context = {
      governor,
      clock,
      admissions: new Admissions(governor, createSteps({ governor, clock, runaways })),
      observer: {
        decided: ({ denial, waited }) => {
          if (denial !== undefined) this.#deniedAfter = waited;
        },
        abandoned: ignore,
        settled: ignore,
      },
      workload: { tenant: UNKNOWN, agent: UNKNOWN, agents: undefined, user: undefined, pod: UNKNOWN },
      tools: new ToolMeter(),
      nextDecisionId: () => '',
    };
    governor.apply(options.plan.policies);
    clock.every(PROGRESS_INTERVAL_MS, () => this.#reportProgress());
  }

  /** Returns the highest utilization of this limit among all keys, as a fraction. Reserved units count as used. */
  usedShare(rule: LimitRule): number {
    const { views } = this.#context.governor;
    const written = views.rules.find(({ id }) => id === rule.id) ?? rule;
    const statuses = Array.from(views.statusesByKey(written), ({ status }) => status);
    return Math.max(0, ...statuses.map(({ remaining, rule: { quota } }) => quota && 1 - remaining / quota));
  }

  /** Advances time until no call is held. */
  decideHeld(): void {
    this.time.runWhile(() => this.#isHolding(), this.time.wallMs() + MAX_BUDGET_WAIT_MS);
    if (this.#isHolding())
      throw new Error(
        'a call was held past its deadline: a simulation step is waiting for a real timer or promise',
      );
  }

  /** Submits a call at the current time. `decided` is called once, immediately or after time advances. */
  offer(
    { call, use }: SimulatedCall,
    caller: SimulatedCaller,
    decided: (outcome: SimulatedOutcome) => void,
  ): void {
    const given = { call: this.#options.plan.withKeys(call), use };
    const { turn, ...client } = caller;
    const toRequest = ({ call, cost, metering, output }: SimulatedCharge): CallRequest => ({
      call,
      cost,
      metering,
      output,
      ...client,
    });
    const admission = new Admission(this.#context);
    const submit = (): void => {
      let metered = this.#meter.open(given);
      const model: EditableModelCall = {
        turn: turn && { ...turn, opening: 0, tool: undefined },
        priceOf: (name) => this.#options.prices.of(name),
        withModel: (_, name) => {
          const variant = this.#meter.open(given, name);
          const use = (): void => {
            metered = variant;
          };
          return { request: toRequest(variant), leastOutputTokens: 1, tier: undefined, select: use };
        },
      };
      admission.submit({
        requests: [toRequest(metered)],
        model: call.kind === 'LLM' ? model : undefined,
        readAgain: submit,
        decided: (result) => {
          if (result.kind === 'allowed') {
            for (const allowed of result.allowed) decided(this.#run(allowed, metered, given));
            return;
          }
          const rules = this.#context.governor.check(toRequest(metered)).chain?.rules ?? [];
          decided({ kind: 'denied', denial: result.recorded.denial, rules, ...holdOf(this.#deniedAfter) });
        },
      });
    };
    submit();
  }

  #isHolding(): boolean {
    return this.#context.admissions.held.size > 0;
  }

  /** Lets an allowed call run for its duration, and then settles it. */
  #run(allowed: AllowedCall, metered: SimulatedCharge, { use }: SimulatedCall): SimulatedOutcome {
    const { chain, decided } = allowed;
    const { outputCap, modelChange, waited } = decided;
    const costMicros = metered.costMicros(outputCap);
    const running = { allowed, metered, endMs: this.time.nowMs() + use.durationMs };
    const timed = chain.timed.length > 0 ? 1 : 0;
    this.#timedCalls += timed;
    this.#running.add(running);
    this.#keepReserved(running);
    this.time.respondAfter(use.durationMs, () => {
      this.#running.delete(running);
      this.#timedCalls -= timed;
      allowed.settle({
        actual: metered.end(outputCap),
        outcome: 'complete',
        status: 200,
        failure: undefined,
        usage: use.usage,
        spendMicros: costMicros,
        estimated: false,
        estimateError: undefined,
      });
    });
    const isCut = outputCap !== undefined && outputCap <= (use.usage?.outputTokens ?? 0);
    const cutter = isCut ? chain.rules[chain.capped[0] ?? 0] : undefined;
    const changedBy = modelChange
      ? { policy: modelChange.policy, limit: modelChange.limit }
      : cutter && causeOfRule(cutter);
    return { kind: 'allowed', rules: chain.rules, changedBy, costMicros, ...holdOf(waited) };
  }

  #reportProgress(): void {
    for (const running of this.#running) {
      const { allowed, metered } = running;
      const progress = metered.progress?.(allowed.ranMs, allowed.decided.outputCap);
      if (progress === undefined) continue;
      const { used, held } = progress;
      allowed.reportProgress(actualOf({ kind: 'used', ...used }), actualOf({ kind: 'used', ...held }));
      this.#keepReserved(running);
    }
  }

  /**
   * Extends a reservation until its call ends. A real sidecar renews it every second, but the simulation skips those
   * ticks.
   */
  #keepReserved({ allowed, endMs }: RunningCall): void {
    allowed.expireAfter(endMs - this.time.nowMs() + 1);
  }
}

/**
 * Creates a runaway detector with in-memory quarantines. One entry is enough, because a simulation has at most one
 * runaway.
 */
function createRunawayWatch({ active }: Governor, clock: VirtualTime, onEvent: () => void): RunawayWatch {
  return new RunawayWatch({
    clock,
    active,
    onEvent,
    reported: undefined,
    metrics: { runawayCalls: UNCOUNTED, cacheLoss: UNCOUNTED },
    stops: {
      mayQuarantine: true,
      toResume: () => '',
      quarantine: (quarantine) => {
        const stop = toQuarantineAction(quarantine, undefined, clock.wallMs());
        active.setStops('runaways', [stop]);
        return stop;
      },
    },
  });
}

/**
 * Returns how long a call was held, and the cause. Runaway throttling happens before any limit is checked, so it takes
 * precedence.
 */
function holdOf({ heldMs, heldBy, heldFor }: Waited): { heldMs: number; heldBy: OutcomeCause | undefined } {
  return {
    heldMs,
    heldBy: heldFor ? causeOfField(heldFor.policy, 'anomaly') : heldBy && causeOfRule(heldBy),
  };
}
