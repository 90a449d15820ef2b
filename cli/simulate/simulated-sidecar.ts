// Runs the decider of a sidecar in virtual time. It mirrors what sidecar/call/governor.ts does with timers.

import { wholeInputTokens } from '../../core/call/counted-tokens.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ReservationId } from '../../core/chain/engine.ts';
import {
  canTake,
  isCheaper,
  isDue,
  type ModelOffer,
  offersFor,
  offersInsteadOf,
} from '../../core/decide/cheaper-models.ts';
import { Decider } from '../../core/decide/decider.ts';
import type { Decision, FinalDecision } from '../../core/decide/decision.ts';
import { actualOf, UNSENT } from '../../core/decide/settlement.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { HeldCall } from '../../core/queue/hold-queue.ts';
import { Agenda } from '../../core/simulate/agenda.ts';
import {
  causeOfRule,
  type OutcomeCause,
  type SimulatedCall,
  type SimulatedOutcome,
} from '../../core/simulate/simulated-call.ts';
import type { SimulationPlan } from '../../core/simulate/simulation-plan.ts';
import { CountedCalls } from '../../sidecar/call/counted-calls.ts';
import type { Prices } from '../../sidecar/protocol/meter/prices.ts';
import { DECIDER_BOUNDS } from '../../sidecar/start/bounds.ts';
import { type SimulatedCharge, SimulatedMeter } from './simulated-meter.ts';

/** The client of a call: how long the call may be held, and the hash that identifies the client when it retries. */
export type Caller = Pick<
  DecideRequest,
  'maxHoldMs' | 'isPatient' | 'isHeldFirst' | 'patienceMs' | 'callerHash'
>;

/** A call until it is decided. */
type Attempt = {
  readonly given: SimulatedCall;
  readonly caller: Caller;
  readonly arrivedMs: number;
  readonly countedBy: readonly string[] | undefined;
  readonly decided: (outcome: SimulatedOutcome) => void;
  metered: SimulatedCharge;
  offers: readonly ModelOffer[];
  heldBy: OutcomeCause | undefined;
  changedBy: OutcomeCause | undefined;
};

/**
 * A sweep affects decisions only under `resetAfterIdle`. Otherwise it only frees memory, so it runs less often for
 * speed.
 */
const SWEEP_MS = { withIdle: 5_000, usual: 60_000 };

/** How often running calls are charged for their time and tokens. */
const CHARGE_MS = 1_000;

/** All times refer to a virtual wall clock, which `runUntil` advances. */
export class SimulatedSidecar {
  readonly #plan: SimulationPlan;
  readonly #prices: Prices;
  readonly #meter: SimulatedMeter;
  readonly #decider = new Decider(DECIDER_BOUNDS);
  readonly #agenda = new Agenda<() => void>();
  readonly #held = new Map<HeldCall, Attempt>();
  readonly #running = new Map<
    ReservationId,
    { readonly metered: SimulatedCharge; readonly sinceMs: number }
  >();
  readonly #counted = new CountedCalls({ nowMs: () => this.#nowMs, wallMs: () => this.wallMs });
  readonly #startMs: number;
  readonly #hasCheaperModels: boolean;
  #nowMs = 0;
  #sweepAtMs = 0;
  #toppedUpMs = 0;
  #timedCalls = 0;
  #isCharging = false;

  constructor(plan: SimulationPlan, prices: Prices, startMs: number) {
    this.#plan = plan;
    this.#prices = prices;
    this.#meter = new SimulatedMeter(prices);
    this.#startMs = startMs;
    this.#hasCheaperModels = plan.limits.rules.some(({ cheaperModels }) => cheaperModels !== undefined);
    this.#decider.setWallClock(0, startMs);
    this.#decider.apply(plan.limits, 0);
  }

  get wallMs(): number {
    return this.#startMs + this.#nowMs;
  }

  /** Schedules an action after a delay. It runs after the calls that end at the same time. */
  after(delayMs: number, action: () => void): void {
    this.#agenda.add(this.#nowMs + delayMs, action);
  }

  /** Runs all events that are due until `wallMs`. Time never goes back. */
  runUntil(wallMs: number): void {
    const untilMs = wallMs - this.#startMs;
    while (this.#nextMs() <= untilMs) this.#step();
    this.#moveTo(untilMs);
  }

  /** The largest fraction of this limit that one key has used or reserved. */
  usedShare(rule: LimitRule): number {
    const written = this.#decider.policySet?.rules.find(({ id }) => id === rule.id) ?? rule;
    const standings = Array.from(
      this.#decider.standingsByKey(written, this.#nowMs),
      ({ standing }) => standing,
    );
    return Math.max(0, ...standings.map(({ remaining, rule: { quota } }) => quota && 1 - remaining / quota));
  }

  /** Advances time until no call is held. */
  decideHeld(): void {
    while (this.#held.size > 0) this.#step();
  }

  /** A call arrives now. `decided` is called once, now or when time has moved on. */
  offer({ call, use }: SimulatedCall, caller: Caller, decided: (outcome: SimulatedOutcome) => void): void {
    const given = { call: this.#plan.withKeys(call), use };
    this.#topUp();
    const attempt: Attempt = {
      given,
      caller,
      decided,
      arrivedMs: this.#nowMs,
      countedBy: this.#counted.take(given.call)?.rules,
      metered: this.#meter.open(given),
      offers: [],
      heldBy: undefined,
      changedBy: undefined,
    };
    const denial = this.#plan.denialOf(given.call, this.wallMs);
    if (denial !== undefined) {
      this.#conclude(attempt, { kind: 'deny', denial });
      return;
    }
    if (this.#hasCheaperModels && given.call.kind === 'LLM') this.#findOffers(attempt);
    this.#decide(attempt);
  }

  #nextMs(): number {
    return Math.min(this.#agenda.nextMs, this.#wakeMs());
  }

  /** Like a timer, this is never the current time: all calls that can be decided now are already decided. */
  #wakeMs(): number {
    return this.#held.size === 0
      ? Number.POSITIVE_INFINITY
      : Math.max(this.#nowMs + 1, Math.ceil(this.#decider.nextWakeMs()));
  }

  #step(): void {
    this.#moveTo(this.#nextMs());
    if (this.#agenda.nextMs <= this.#nowMs) this.#agenda.take()?.();
    if (this.#held.size > 0) this.#topUp();
    this.#wake();
  }

  #wake(): void {
    let isFreed = false;
    for (const { held, decision } of this.#decider.wake(this.#nowMs)) {
      const attempt = this.#held.get(held);
      if (attempt === undefined) throw new Error('a held call was decided that nobody waits for');
      this.#held.delete(held);
      const again = this.#chooseAgain(attempt);
      if (again === undefined) this.#next(attempt, decision);
      else {
        if (decision.kind === 'allow') this.#decider.settle(decision.reservation, UNSENT, this.#nowMs);
        this.#decide(again);
        isFreed = true;
      }
    }
    if (isFreed) this.#wake();
  }

  /** The call with the model that it would get now; undefined if it keeps its model. See sidecar/steps/cheaper-models.ts. */
  #chooseAgain(attempt: Attempt): Attempt | undefined {
    if (attempt.offers.length === 0) return undefined;
    const fresh = { ...attempt, metered: this.#meter.open(attempt.given), changedBy: undefined };
    this.#findOffers(fresh);
    if (fresh.metered.call.model === attempt.metered.call.model) return undefined;
    const preview = this.#decider.check(this.#toRequest(fresh, fresh.metered), this.#nowMs);
    const isDeniedAgain = preview.kind === 'deny' && offersInsteadOf(preview.denial, fresh.offers).length > 0;
    return attempt.changedBy !== undefined && isDeniedAgain ? undefined : fresh;
  }

  #moveTo(nowMs: number): void {
    if (nowMs <= this.#nowMs) return;
    const decider = this.#decider;
    this.#nowMs = nowMs;
    if (this.wallMs >= decider.wallClock.nextResetWallMs) decider.setWallClock(nowMs, this.wallMs);
    if (nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = nowMs + (decider.idle.isOn ? SWEEP_MS.withIdle : SWEEP_MS.usual);
    // A sidecar renews the reservations of its open calls.
    for (const reservation of this.#running.keys()) decider.reservations.renew(reservation, 1, nowMs);
    decider.sweep(nowMs);
    this.#counted.sweep();
  }

  #toRequest(
    { caller, countedBy, arrivedMs }: Attempt,
    { call, cost, metering, output }: SimulatedCharge,
  ): DecideRequest {
    const { isPatient, isHeldFirst, patienceMs, callerHash } = caller;
    const maxHoldMs = Math.max(0, caller.maxHoldMs - (this.#nowMs - arrivedMs));
    return {
      call,
      cost,
      metering,
      output,
      countedBy,
      maxHoldMs,
      isPatient,
      isHeldFirst,
      patienceMs,
      callerHash,
    };
  }

  #decide(attempt: Attempt): void {
    this.#next(attempt, this.#decider.decide(this.#toRequest(attempt, attempt.metered), this.#nowMs));
  }

  #next(attempt: Attempt, decision: Decision): void {
    if (decision.kind === 'needs-owner') throw new Error('a simulation has no owners to ask');
    if (decision.kind === 'hold') {
      const { heldBy } = decision.held;
      attempt.heldBy ??= heldBy && causeOfRule(heldBy);
      this.#held.set(decision.held, attempt);
    } else if (
      decision.kind === 'deny' &&
      this.#takeOffer(attempt, offersInsteadOf(decision.denial, attempt.offers))
    )
      this.#decide(attempt);
    else this.#conclude(attempt, decision);
  }

  #conclude(attempt: Attempt, decision: FinalDecision): void {
    const { given, metered, heldBy, decided } = attempt;
    const heldMs = this.#nowMs - attempt.arrivedMs;
    if (decision.kind === 'deny') {
      const { chain } = this.#decider.check(this.#toRequest(attempt, metered), this.#nowMs);
      decided({ kind: 'denied', denial: decision.denial, rules: chain?.rules ?? [], heldMs, heldBy });
      return;
    }
    const { rules, capped } = decision.chain;
    const cap = decision.cap?.tokens;
    const cutter =
      cap !== undefined && cap < (given.use.usage?.outputTokens ?? 0) ? rules[capped[0] ?? 0] : undefined;
    const changedBy = attempt.changedBy ?? (cutter && causeOfRule(cutter));
    // The log has no arguments, so a later tool call is matched with the model's request by its name alone.
    if (given.call.isFromModel) this.#counted.remember({ ...given.call, args: {} }, rules);
    this.#run(attempt, decision);
    decided({ kind: 'allowed', rules, heldMs, heldBy, changedBy, costMicros: metered.costMicros(cap) });
  }

  #run(
    { given, metered }: Attempt,
    { reservation, chain, cap }: Extract<FinalDecision, { kind: 'allow' }>,
  ): void {
    const { durationMs } = given.use;
    const timed = chain.timed.length > 0 ? 1 : 0;
    this.#timedCalls += timed;
    this.#running.set(reservation, { metered, sinceMs: this.#nowMs });
    this.after(durationMs, () => {
      this.#running.delete(reservation);
      this.#timedCalls -= timed;
      this.#decider.settle(reservation, metered.end(cap?.tokens), this.#nowMs);
    });
    this.#chargeSoon();
  }

  /**
   * Charges running calls up to the last whole second. A sidecar does this every second; here it is done only before a
   * decision.
   */
  #topUp(): void {
    const atMs = this.#nowMs - (this.#nowMs % CHARGE_MS);
    if (atMs === this.#toppedUpMs) return;
    this.#toppedUpMs = atMs;
    for (const [reservation, { metered, sinceMs }] of this.#running) {
      const progress = sinceMs < atMs ? metered.progress?.(atMs - sinceMs) : undefined;
      if (progress === undefined) continue;
      const { used, held } = progress;
      this.#decider.topUp(
        reservation,
        actualOf({ kind: 'used', ...used }),
        this.#nowMs,
        actualOf({ kind: 'used', ...held }),
      );
    }
  }

  #chargeSoon(): void {
    if (this.#isCharging || this.#timedCalls === 0) return;
    this.#isCharging = true;
    this.after(CHARGE_MS, () => {
      this.#isCharging = false;
      this.#decider.chargeRunning(this.#nowMs);
      this.#chargeSoon();
    });
  }

  /** See sidecar/steps/cheaper-models.ts. */
  #findOffers(attempt: Attempt): void {
    const preview = this.#decider.check(this.#toRequest(attempt, attempt.metered), this.#nowMs);
    const { chain } = preview;
    if (chain === undefined || (preview.kind === 'deny' && preview.denial.class === 'FORBIDDEN')) return;
    attempt.offers = offersFor(attempt.given.call.model, chain.rules, (at) =>
      this.#decider.standings.spentPercent(chain, at),
    );
    this.#takeOffer(attempt, attempt.offers.filter(isDue));
  }

  /**
   * Switches the call to the first offered model that is cheaper than its current one, fits the call, and is not
   * forbidden.
   */
  #takeOffer(attempt: Attempt, offers: readonly ModelOffer[]): boolean {
    const { call, use } = attempt.given;
    for (const offer of offers) {
      const [price, asked, last] = [offer.with, call.model, attempt.metered.call.model].map((model) =>
        this.#prices.of(model),
      );
      const needs = {
        inputTokens: use.usage ? wholeInputTokens(use.usage) : 0,
        leastOutputTokens: 1,
        tier: undefined,
      };
      if (!price || !asked || !last || !isCheaper(price, last) || !canTake(price, asked, needs)) continue;
      const metered = this.#meter.open(attempt.given, offer.with);
      const preview = this.#decider.check(this.#toRequest(attempt, metered), this.#nowMs);
      if (preview.kind === 'deny' && ['FORBIDDEN', 'TOO_LARGE'].includes(preview.denial.class)) continue;
      attempt.metered = metered;
      attempt.changedBy = causeOfRule(offer.rule);
      return true;
    }
    return false;
  }
}
