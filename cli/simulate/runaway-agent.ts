// An invented agent that never ends: it calls a model again as soon as it has an answer, and retries whenever it is denied.

import { type Call, UNKNOWN } from '../../core/call.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { costMicros } from '../../core/price/bill.ts';
import { type AnomalyPlan, planAnomaly } from '../../core/runaway/anomaly-plan.ts';
import { QUARANTINE_MS } from '../../core/runaway/quarantine.ts';
import { RunawayRules, type SeenCall } from '../../core/runaway/runaway-rules.ts';
import { announcedWait } from '../../core/signal/retry-after.ts';
import {
  type Cause,
  causeOfField,
  causeOfRefusal,
  causeOfRule,
  type Outcome,
  type SimulatedCall,
} from '../../core/simulate/simulated-call.ts';
import { NO_LABELS, SimulationPlan, toJudged } from '../../core/simulate/simulation-plan.ts';
import type { PriceLookup } from '../../sidecar/meter/price-lookup.ts';
import { longestHoldMs } from '../../sidecar/runaways/held-call.ts';
import { createClientHolds } from './client-holds.ts';
import { type Caller, SimulatedSidecar } from './simulated-sidecar.ts';

export type Runaway = {
  /** Must have a price. */
  readonly model: string;
  readonly inputTokens: number;
  readonly outputTokens: number;
  /** How long the model takes for each answer. */
  readonly callMs: number;
  /** See `createClientHolds`. */
  readonly clientTimeoutMs: number;
};

/** repeats: each call has the same tool result as the one before, which `anomaly` sees. varies: each has a new one. */
export type Loop = 'repeats' | 'varies';

/** How long the agent has run, and the calls that were allowed by then with their cost. */
export type Spent = { readonly afterMs: number; readonly calls: number; readonly costMicros: number };

export type Moment = Spent & Cause;

/** What never happens within the month is undefined. */
export type RunawayCourse = {
  readonly loop: Loop;
  /** People are told by `anomaly`. */
  readonly noticed: Moment | undefined;
  readonly held: Moment | undefined;
  readonly changed: Moment | undefined;
  readonly denied: Moment | undefined;
  /** The denial after which no call is allowed within the month; `resumesAfterMs` where it names a later time. */
  readonly stopped: (Moment & { readonly resumesAfterMs: number | undefined }) | undefined;
  /** At each of HORIZONS_MS. */
  readonly spent: readonly Spent[];
  /** The limits that count its calls. */
  readonly limits: readonly Cause[];
};

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const MONTH_MS = 30 * DAY_MS;

/** An hour, a day and a month. */
export const HORIZONS_MS = [HOUR_MS, DAY_MS, MONTH_MS] as const;

/** A Monday, 1 January: every period begins, and every stop that has an end is over. Fixed, so that results can be compared. */
const START_MS = Date.UTC(2080, 0, 1);

/** After a denial that names no wait. */
const RETRY_MS = 30_000;

/** What one call of the agent is, and uses. */
export function toRunawayCall(
  { model, inputTokens, outputTokens, callMs }: Runaway,
  priceOf: PriceLookup,
): SimulatedCall {
  const price = priceOf(model);
  if (price === undefined) throw new Error('a runaway without a price');
  const usage = { inputTokens, outputTokens, cacheReadTokens: 0, cacheWriteTokens: 0 };
  const upstream = model.startsWith('claude')
    ? 'anthropic'
    : model.startsWith('gemini')
      ? 'gemini'
      : 'openai';
  const call: Call = {
    ...{ kind: 'LLM', tenant: 'default', agent: 'runaway', agentListed: true, model, upstream },
    ...{
      user: UNKNOWN,
      userVerified: false,
      session: 'runaway',
      pod: 'runaway',
      tool: UNKNOWN,
      toolNames: [],
    },
    ...{ method: '', path: '', inputTokens, maxOutputTokens: 0, args: undefined },
  };
  return { call, use: { usage, costMicros: costMicros(price, usage), durationMs: callMs, isSent: true } };
}

/** A month of the agent under all of these policies, for each kind of loop that they tell apart. */
export function playRunaway(
  policies: readonly Policy[],
  runaway: Runaway,
  priceOf: PriceLookup,
): RunawayCourse[] {
  const forAll = policies.map((policy) => ({ ...policy, namespaceSelector: [] }));
  const anomaly = planAnomaly(forAll.map(toJudged), NO_LABELS, 1, 'process');
  const given = toRunawayCall(runaway, priceOf);
  const caller = { ...createClientHolds(runaway.clientTimeoutMs)(given.call), callerHash: () => 1 };
  const loops: readonly Loop[] = anomaly === undefined ? ['repeats'] : ['repeats', 'varies'];
  return loops.map((loop) => {
    const sidecar = new SimulatedSidecar(new SimulationPlan(forAll, 'process'), priceOf, START_MS);
    return new RunawayAgent({
      sidecar,
      given,
      caller,
      loop,
      anomaly: loop === 'repeats' ? anomaly : undefined,
    }).play();
  });
}

type World = {
  readonly sidecar: SimulatedSidecar;
  readonly given: SimulatedCall;
  readonly caller: Caller;
  readonly loop: Loop;
  readonly anomaly: AnomalyPlan | undefined;
};

type Firsts = { -readonly [Name in 'noticed' | 'held' | 'changed' | 'denied']: RunawayCourse[Name] };

const SAME_RESULT = [{ call: 1, result: 1, shape: 1, isFailure: false }];

class RunawayAgent {
  readonly #world: World;
  readonly #rules = new RunawayRules();
  readonly #firsts: Firsts = { noticed: undefined, held: undefined, changed: undefined, denied: undefined };
  #limits: readonly Cause[] | undefined;
  #calls = 0;
  #costMicros = 0;
  /** The first denial since the last call that was allowed, and when the latest one lets it go on; Infinity for never. */
  #denial: { readonly moment: Moment; untilMs: number } | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  play(): RunawayCourse {
    const { sidecar, loop } = this.#world;
    this.#call();
    const spent = HORIZONS_MS.map((afterMs) => {
      sidecar.runUntil(START_MS + afterMs - 1);
      return { afterMs, calls: this.#calls, costMicros: this.#costMicros };
    });
    return { loop, ...this.#firsts, stopped: this.#stopped(), spent, limits: this.#limits ?? [] };
  }

  /** A wait that ends with the month, as that of a daily budget does, is no stop. */
  #stopped(): RunawayCourse['stopped'] {
    if (this.#denial === undefined) return undefined;
    const { moment, untilMs } = this.#denial;
    if (untilMs === Number.POSITIVE_INFINITY) return { ...moment, resumesAfterMs: undefined };
    return moment.afterMs < HORIZONS_MS[2] - 7 * DAY_MS ? { ...moment, resumesAfterMs: untilMs } : undefined;
  }

  get #nowMs(): number {
    return this.#world.sidecar.wallMs - START_MS;
  }

  #moment(cause: Cause, afterMs = this.#nowMs): Moment {
    return { ...cause, afterMs, calls: this.#calls, costMicros: this.#costMicros };
  }

  /** See sidecar/runaways/judged-call.ts. */
  #call(): void {
    const { sidecar, caller, anomaly } = this.#world;
    const turn = { length: 1 + 2 * this.#calls, news: this.#calls === 0 ? [] : SAME_RESULT };
    const seen: SeenCall = { conversation: 1, target: 1, turn, lineage: undefined };
    const verdict = anomaly && this.#rules.judge(seen, this.#nowMs, anomaly.action === 'Quarantine');
    if (anomaly === undefined || verdict?.rule !== 'nothing_new' || verdict.act === 'note') {
      this.#offer();
      return;
    }
    const moment = this.#moment(causeOfField(anomaly.policy, 'anomaly'));
    this.#firsts.noticed ??= moment;
    if (anomaly.action === 'Alert') this.#offer();
    else if (verdict.act === 'stop') this.#denied(moment, QUARANTINE_MS);
    else {
      this.#firsts.held ??= moment;
      sidecar.after(Math.max(0, longestHoldMs(caller) - verdict.waitedMs), () => this.#offer());
    }
  }

  #offer(): void {
    const { sidecar, given, caller } = this.#world;
    sidecar.offer(given, caller, (outcome) => this.#decided(outcome));
  }

  #decided(outcome: Outcome): void {
    const { sidecar, given } = this.#world;
    const { heldBy, heldMs, rules } = outcome;
    this.#limits ??= rules.map(causeOfRule);
    if (heldBy !== undefined && heldMs > 0) this.#firsts.held ??= this.#moment(heldBy, this.#nowMs - heldMs);
    if (outcome.kind === 'denied') {
      this.#denied(this.#moment(causeOfRefusal(outcome.refusal)), announcedWait(outcome.refusal)?.ms);
      return;
    }
    if (outcome.changedBy !== undefined) this.#firsts.changed ??= this.#moment(outcome.changedBy);
    this.#denial = undefined;
    this.#calls += 1;
    this.#costMicros += outcome.costMicros;
    sidecar.after(given.use.durationMs, () => this.#call());
  }

  #denied(moment: Moment, waitMs: number | undefined): void {
    this.#firsts.denied ??= moment;
    this.#denial ??= { moment, untilMs: 0 };
    this.#denial.untilMs = this.#nowMs + (waitMs ?? Number.POSITIVE_INFINITY);
    this.#world.sidecar.after(waitMs ?? RETRY_MS, () => this.#call());
  }
}
