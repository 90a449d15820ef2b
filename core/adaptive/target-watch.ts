// Monitors one scope of one limit: measures the health of its calls, and derives the rules that throttle or pause them.

import { smallestOf } from '../key/overrides.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { AdaptiveTarget } from '../policy/policy.ts';
import { NORMAL, type Priorities, WEIGHTS, weightUnder } from '../policy/priority.ts';
import { isOnlyReported, type RestrictedCalls, toPausedRule, toShrunkRule } from './added-rules.ts';
import { Pace, type PaceBounds, type TargetSample, type Trouble } from './pace.ts';
import { ProviderHeadroom } from './provider-headroom.ts';
import { TargetHealth } from './target-health.ts';
import type { WatchScope } from './watch-scope.ts';

/** The state of an adaptive limit for some calls to one upstream. */
export type Adaptation = {
  readonly rule: LimitRule;
  readonly upstream: string;
  /** The model, tool or caller that those calls have in common, if any. */
  readonly key: WatchScope['key'];
  readonly isShadow: boolean;
  /** The remaining fraction of the limit, from 0 to 1; see `Pace.fullPaceOf`. */
  readonly share: number;
  /** Why the limit is reduced or paused, or undefined if it is neither. */
  readonly cause: Trouble | 'paused' | undefined;
};

/** The mean cost is averaged over about this many calls. */
const COSTED_CALLS = 50;

/** Watches the calls in one scope. Times are integer monotonic milliseconds. */
export class TargetWatch {
  readonly upstream: string;
  readonly scope: WatchScope;
  readonly health: TargetHealth;
  readonly room = new ProviderHeadroom();
  /** The end time of a pause requested by the upstream, or undefined if no pause is active. */
  pausedUntilMs: number | undefined;
  rule: LimitRule;
  readonly #sinceMs: number;
  readonly #pace = new Pace();
  readonly #backoff = new PriorityBackoff();
  #unitsPerCall = 1;
  #costed = 0;
  readonly #reported = new Set<Adaptation['cause']>();

  constructor({ rule, upstream, scope }: RestrictedCalls, target: AdaptiveTarget, nowMs: number) {
    this.rule = rule;
    this.scope = scope;
    this.upstream = upstream;
    this.#sinceMs = nowMs;
    this.health = new TargetHealth(target, nowMs);
  }

  /** Whether its calls are throttled or paused. */
  get isRestricting(): boolean {
    return this.#pace.calls !== undefined || this.pausedUntilMs !== undefined;
  }

  /** The mean cost of a call, in the limit's unit. */
  get unitsPerCall(): number {
    return this.#unitsPerCall;
  }

  /** The rules that are now enforced in addition to the limit. */
  get addedRules(): LimitRule[] {
    const { calls } = this.#pace;
    return [
      ...(calls === undefined ? [] : [toShrunkRule(this, calls)]),
      ...(this.pausedUntilMs === undefined ? [] : [this.pausedRule]),
    ];
  }

  /** The rule that is enforced during a pause. */
  get pausedRule(): LimitRule {
    return toPausedRule(this, this.#sinceMs);
  }

  get adaptation(): Adaptation {
    const { rule, upstream, scope } = this;
    const of = { rule, upstream, key: scope.key, isShadow: isOnlyReported(rule) };
    if (this.pausedUntilMs !== undefined) return { ...of, share: 0, cause: 'paused' };
    const { calls, trouble } = this.#pace;
    if (calls === undefined) return { ...of, share: 1, cause: undefined };
    const whole = this.#pace.fullPaceOf(this.#bounds);
    return { ...of, share: calls < whole ? calls / whole : 1, cause: trouble };
  }

  /**
   * Returns the state if it has not been reported yet. It is reported once per cause while the limit is reduced, and
   * once when the limit is restored.
   */
  consumeChange(): Adaptation | undefined {
    const { adaptation } = this;
    const { cause } = adaptation;
    const isNews = cause === undefined ? this.#reported.size > 0 : !this.#reported.has(cause);
    if (cause === undefined) this.#reported.clear();
    else this.#reported.add(cause);
    return isNews ? adaptation : undefined;
  }

  /** Records a call's cost in the limit's unit. `isGuess`: an estimate, used only until an actual cost is known. */
  cost(units: number, isGuess: boolean): void {
    if (!(units > 0) || (isGuess && this.#costed > 0)) return;
    if (!isGuess) this.#costed = Math.min(COSTED_CALLS, this.#costed + 1);
    this.#unitsPerCall += (units - this.#unitsPerCall) / Math.max(1, this.#costed);
  }

  /**
   * Ends a pause or adjusts the pace if either is due. Returns true if `addedRules` may have changed. `priorities`
   * contains this sidecar's priorities.
   */
  step(priorities: Priorities, nowMs: number): boolean {
    const isResumed = this.pausedUntilMs !== undefined && nowMs >= this.pausedUntilMs;
    if (isResumed) this.pausedUntilMs = undefined;
    const before = this.#pace.calls;
    const seen = this.health.step(this.rule.unit === 'Concurrency', nowMs);
    if (seen === undefined) return isResumed;
    this.#backoff.weight = weightUnder(this.rule.shared ? priorities : NORMAL, this.rule);
    // Do not wait for other sidecars again if this one has already reduced its pace. That reduction shows that the
    // others could not shed enough load.
    const isWaiting = this.#backoff.waits(seen) && before === undefined;
    if (!isWaiting) this.#adapt(seen, nowMs);
    this.health.isUnusual = isWaiting || this.#pace.calls !== undefined;
    return isResumed || this.#pace.calls !== before;
  }

  #adapt(seen: Omit<TargetSample, 'room'>, nowMs: number): void {
    if (this.health.acceptsLatency(seen, nowMs)) this.#pace.lift();
    else this.#pace.step({ ...seen, room: this.room.consumeHeadroom() }, this.#bounds);
  }

  get #bounds(): PaceBounds {
    const { unit, quota, shape, shared, per, adaptive } = smallestOf(this.rule);
    const isAtOnce = unit === 'Concurrency';
    const isOneKey =
      !this.rule.overrides &&
      per.every((part) => part === 'upstream' || part === 'pod' || part in this.scope.key);
    return {
      isAtOnce,
      written: isAtOnce ? quota : (1_000 * quota) / shape.windowMs / this.#unitsPerCall,
      scope: shared ? 'shared' : isOneKey ? 'these' : 'key',
      minPercent: adaptive?.minPercent ?? 100,
      depth: this.#backoff.depth,
    };
  }
}

/**
 * How much longer each priority level above Normal waits before backing off. Meanwhile lower priorities back off and
 * the target's queue drains.
 */
const TURN_MS = 2_500;
/**
 * How fast the accumulated wait decays while the target is healthy, in seconds per second. The decay is slow, so that
 * intermittent overload accumulates.
 */
const REGAINED = 0.2;

/**
 * Applies priorities when a target is overloaded. Sidecars do not coordinate, but all of them observe the overload.
 * Sidecars with a priority below Normal back off more than their own calls require. Sidecars above Normal back off only
 * if the overload persists after the others have backed off.
 */
export class PriorityBackoff {
  /** The weight of this sidecar's priority. */
  weight = WEIGHTS.Normal;
  #waitedMs = 0;

  /** See `PaceBounds.depth`. */
  get depth(): number {
    return Math.max(1, WEIGHTS.Normal / this.weight);
  }

  /**
   * Whether this sidecar should keep waiting for lower priorities to back off from an unhealthy target. Call it once
   * per step.
   */
  waits({ verdict, ms }: Pick<TargetSample, 'verdict' | 'ms'>): boolean {
    const longestMs = TURN_MS * Math.log2(this.weight / WEIGHTS.Normal);
    const waitedMs = this.#waitedMs + (verdict === 'well' ? -REGAINED * ms : ms);
    this.#waitedMs = Math.max(0, Math.min(longestMs, waitedMs));
    return verdict !== 'well' && waitedMs < longestMs;
  }
}
