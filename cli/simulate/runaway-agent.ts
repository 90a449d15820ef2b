// Simulates an agent that loops forever. It calls a model again as soon as it has a response, and retries after every
// denial.

import { type Call, UNKNOWN } from '../../core/call/call.ts';
import type { HoldPolicy } from '../../core/chain/hold-policy.ts';
import { type PeriodName, periodAt } from '../../core/common/calendar.ts';
import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { announcedWait } from '../../core/denial/retry-after.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { costMicros } from '../../core/prices/bill.ts';
import type { ConversationTurn } from '../../core/runaways/conversation.ts';
import { QUARANTINE_MS } from '../../core/runaways/quarantine.ts';
import {
  causeOfDenial,
  causeOfField,
  causeOfRule,
  type OutcomeCause,
  type SimulatedCall,
  type SimulatedOutcome,
} from '../../core/simulate/simulated-call.ts';
import { SimulationPlan } from '../../core/simulate/simulation-plan.ts';
import type { Prices } from '../../sidecar/protocol/meter/prices.ts';
import { createClientHolds, toRepeatable } from './client-holds.ts';
import { SimulatedSidecar, type SimulationOptions } from './simulated-sidecar.ts';

export type Runaway = {
  /** The model to call, which must have a price. */
  readonly model: string;
  readonly inputTokens: number;
  readonly outputTokens: number;
  /** How long the model takes for each response. */
  readonly callMs: number;
  /** The timeout that the agent's client declares: see `createClientHolds`. */
  readonly clientTimeoutMs: number;
};

/**
 * The kind of loop. With `repeats`, every call has the same tool result, which the `anomaly` rule detects. With
 * `varies`, every call has a new result.
 */
export type Loop = 'repeats' | 'varies';

/** A point in the simulation: the elapsed time, the number of calls allowed so far, and their total cost. */
export type RunawaySpend = { readonly afterMs: number; readonly calls: number; readonly costMicros: number };

export type RunawayEvent = RunawaySpend & OutcomeCause;

/** When each event first happens in the simulated month. A field is undefined if its event never happens. */
export type RunawayTimeline = {
  readonly loop: Loop;
  /** The first alert from `anomaly`. */
  readonly noticed: RunawayEvent | undefined;
  readonly held: RunawayEvent | undefined;
  readonly changed: RunawayEvent | undefined;
  readonly denied: RunawayEvent | undefined;
  /**
   * The denial that stops the agent for the rest of the month. `resumesAfterMs` is set if the denial includes a later
   * retry time.
   */
  readonly stopped: (RunawayEvent & { readonly resumesAfterMs: number | undefined }) | undefined;
  /**
   * The long-term budget that the agent would exhaust first if it kept spending at the same rate. Applies only if the
   * agent is not stopped.
   */
  readonly outlook: (OutcomeCause & { readonly afterMs: number }) | undefined;
  /** Cumulative spend at each of HORIZONS_MS. */
  readonly spent: readonly RunawaySpend[];
  /** The limits that apply to the agent's calls. */
  readonly limits: readonly OutcomeCause[];
};

const MONTH_MS = 30 * DAY_MS;

/** An hour, a day and a month. */
const HORIZONS_MS = [HOUR_MS, DAY_MS, MONTH_MS] as const;

/**
 * A time within the simulated year. The year begins on a Monday, and is late enough that every timed stop has expired.
 * It is fixed so that results are comparable.
 */
const IN_THE_YEAR_MS = Date.UTC(2080, 5);

/**
 * Long budget periods. Exhausting a budget with one of these periods counts as stopping the agent, whereas budgets with
 * shorter periods reset soon.
 */
const LONG_PERIODS: readonly (PeriodName | undefined)[] = ['Month', 'Quarter', 'Year', 'Total'];

/** The name of the agent, its session and its pod. */
const NAME = 'runaway';

/** One call of the agent, with its usage. */
export function toRunawayCall(
  { model, inputTokens, outputTokens, callMs }: Runaway,
  prices: Prices,
): SimulatedCall {
  const price = prices.of(model);
  if (price === undefined) throw new Error('cannot simulate a runaway agent whose model has no price');
  const usage = { inputTokens, outputTokens, cacheReadTokens: 0, cacheWriteTokens: 0 };
  const upstream = model.startsWith('claude')
    ? 'anthropic'
    : model.startsWith('gemini')
      ? 'gemini'
      : 'openai';
  const call: Call = {
    kind: 'LLM',
    tenant: 'default',
    agent: NAME,
    agentListed: true,
    model,
    upstream,
    user: UNKNOWN,
    userVerified: false,
    session: NAME,
    pod: NAME,
    tool: UNKNOWN,
    toolNames: [],
    method: '',
    path: '',
    inputTokens,
    maxOutputTokens: 0,
    args: undefined,
  };
  return { call, use: { usage, costMicros: costMicros(price, usage), durationMs: callMs, isSent: true } };
}

/**
 * Returns the time zone of the first calendar budget. The simulation starts at New Year in this zone, because every
 * period begins then.
 */
export function timeZoneOf(policies: readonly Policy[]): string {
  const bounds = policies.flatMap(({ limits }) => limits.map(({ bound }) => bound));
  const calendars = bounds.flatMap((bound) => (bound.kind === 'budget' ? [bound.calendar] : []));
  return calendars.find(({ period }) => period !== 'Total')?.timeZone ?? 'UTC';
}

/**
 * Simulates the agent for a month under these policies. If the policies treat the kinds of loop differently, each kind
 * is simulated separately.
 */
export function simulateRunaway(
  policies: readonly Policy[],
  runaway: Runaway,
  prices: Prices,
): RunawayTimeline[] {
  const forAll = policies.map((policy) => ({ ...policy, namespaceSelector: [] }));
  const plan = new SimulationPlan(forAll, 'process', 'invented');
  const given = toRunawayCall(runaway, prices);
  const hold = createClientHolds(runaway.clientTimeoutMs)(given.call);
  const loops: readonly Loop[] = plan.policies.anomaly === undefined ? ['repeats'] : ['repeats', 'varies'];
  const { startMs } = periodAt({ period: 'Year', timeZone: timeZoneOf(policies) }, IN_THE_YEAR_MS);
  return loops.map((loop) => new RunawayAgent({ plan, prices, startMs }, { given, hold, loop }).simulate());
}

type Behaviour = { readonly given: SimulatedCall; readonly hold: HoldPolicy; readonly loop: Loop };

type FirstEvents = { -readonly [Name in 'noticed' | 'held' | 'changed' | 'denied']: RunawayTimeline[Name] };

/**
 * Builds the conversation turn that follows `calls` earlier calls. Each earlier call added one tool call and its
 * result.
 */
function turnAfter(calls: number, loop: Loop): ConversationTurn {
  const result = loop === 'repeats' ? 1 : calls;
  const news = [{ call: result, same: result, alike: result, failure: 0, wording: 0, lines: 0 }];
  return { length: 1 + 2 * calls, news: calls === 0 ? [] : news };
}

class RunawayAgent {
  readonly #behaviour: Behaviour;
  readonly #sidecar: SimulatedSidecar;
  /** The policy that detects runaways, if any. */
  readonly #anomaly: OutcomeCause | undefined;
  readonly #firstEvents: FirstEvents = {
    noticed: undefined,
    held: undefined,
    changed: undefined,
    denied: undefined,
  };
  readonly #startMs: number;
  readonly #limits = new Map<string, LimitRule>();
  #calls = 0;
  #costMicros = 0;
  /** The first denial since the last allowed call, and the latest denial. */
  #denial:
    | { readonly first: RunawayEvent; readonly denial: Denial | undefined; readonly untilMs: number }
    | undefined;

  constructor(options: SimulationOptions, behaviour: Behaviour) {
    const { anomaly } = options.plan.policies;
    const onRunaway = (): void => {
      this.#firstEvents.noticed ??= this.#anomaly && this.#moment(this.#anomaly);
    };
    this.#behaviour = behaviour;
    this.#sidecar = new SimulatedSidecar({ ...options, onRunaway });
    this.#anomaly = anomaly && causeOfField(anomaly.policy, 'anomaly');
    this.#startMs = options.startMs;
  }

  simulate(): RunawayTimeline {
    const { loop } = this.#behaviour;
    this.#call();
    const spent = HORIZONS_MS.map((afterMs) => {
      this.#sidecar.time.runUntil(this.#startMs + afterMs - 1);
      return { afterMs, calls: this.#calls, costMicros: this.#costMicros };
    });
    const stopped = this.#stopped();
    const outlook = stopped === undefined ? this.#outlook() : undefined;
    return {
      loop,
      ...this.#firstEvents,
      stopped,
      outlook,
      spent,
      limits: [...this.#limits.values()].map(causeOfRule),
    };
  }

  #stopped(): RunawayTimeline['stopped'] {
    if (this.#denial?.denial === undefined) return undefined;
    const { first, denial, untilMs } = this.#denial;
    const moment = { ...first, ...causeOfDenial(denial) };
    if (!Number.isFinite(untilMs)) return { ...moment, resumesAfterMs: undefined };
    const isLong =
      denial.reason === 'BUDGET_EXHAUSTED' && LONG_PERIODS.includes(denial.violations[0]?.period);
    return isLong ? { ...moment, resumesAfterMs: untilMs } : undefined;
  }

  #outlook(): RunawayTimeline['outlook'] {
    const ends = [...this.#limits.values()].flatMap((rule) => {
      const { calendar } = rule.shape;
      // Skip a paced budget, because it cannot be exhausted before its period ends.
      if (
        calendar === undefined ||
        rule.headStartPercent !== undefined ||
        !LONG_PERIODS.includes(calendar.period)
      )
        return [];
      const afterMs = Math.round(MONTH_MS / this.#sidecar.usedShare(rule));
      return this.#startMs + afterMs < periodAt(calendar, this.#startMs).endMs
        ? [{ ...causeOfRule(rule), afterMs }]
        : [];
    });
    return ends.sort((a, b) => a.afterMs - b.afterMs)[0];
  }

  get #nowMs(): number {
    return this.#sidecar.time.nowMs();
  }

  #moment(cause: OutcomeCause, afterMs = this.#nowMs): RunawayEvent {
    return { ...cause, afterMs, calls: this.#calls, costMicros: this.#costMicros };
  }

  #call(): void {
    const { given, hold, loop } = this.#behaviour;
    const caller = { hold, turn: turnAfter(this.#calls, loop), toRepeatable: () => toRepeatable(1) };
    this.#sidecar.offer(given, caller, (outcome) => this.#decided(outcome));
  }

  #decided(outcome: SimulatedOutcome): void {
    const { heldBy, heldMs, rules } = outcome;
    for (const rule of rules) this.#limits.set(rule.id, rule);
    if (heldBy !== undefined && heldMs > 0)
      this.#firstEvents.held ??= this.#moment(heldBy, this.#nowMs - heldMs);
    if (outcome.kind === 'denied') {
      const { denial } = outcome;
      // A denial without a `policy` comes from a quarantine. If the stop is defined in a policy, the denial names that
      // policy.
      if (denial.reason === 'STOPPED' && denial.policy === undefined && this.#anomaly !== undefined)
        this.#denied(this.#moment(this.#anomaly), undefined, QUARANTINE_MS);
      else
        this.#denied(
          this.#moment(causeOfDenial(denial)),
          denial,
          announcedWait(denial)?.ms ?? Number.POSITIVE_INFINITY,
        );
      return;
    }
    if (outcome.changedBy !== undefined) this.#firstEvents.changed ??= this.#moment(outcome.changedBy);
    this.#denial = undefined;
    this.#calls += 1;
    this.#costMicros += outcome.costMicros;
    this.#sidecar.time.respondAfter(this.#behaviour.given.use.durationMs, () => this.#call());
  }

  /**
   * Schedules the retry after a denial. `denial` is undefined for a quarantine, which is always temporary. A denial
   * without a retry time is permanent, so no retry is simulated.
   */
  #denied(moment: RunawayEvent, denial: Denial | undefined, waitMs: number): void {
    this.#firstEvents.denied ??= moment;
    this.#denial = { first: this.#denial?.first ?? moment, denial, untilMs: this.#nowMs + waitMs };
    if (Number.isFinite(waitMs)) this.#sidecar.time.after(waitMs, () => this.#call());
  }
}
