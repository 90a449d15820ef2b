// Monitors one upstream of one limit: measures its health, and derives the rules that throttle or pause its calls.

import { smallestOf } from '../key/overrides.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { AdaptiveTarget } from '../policy/policy.ts';
import { NORMAL, type Priorities, WEIGHTS, weightUnder } from '../policy/priority.ts';
import { isOnlyReported, toPausedRule, toShrunkRule } from './added-rules.ts';
import { Pace, type PaceBounds, type TargetSample, type Trouble } from './pace.ts';
import { ProviderHeadroom } from './provider-headroom.ts';
import { TargetHealth } from './target-health.ts';

/** The state of an adaptive limit for one upstream. */
export type Adaptation = {
  readonly rule: LimitRule;
  readonly upstream: string;
  readonly isShadow: boolean;
  /** The remaining fraction of the limit, from 0 to 1; see `Pace.fullPaceOf`. */
  readonly share: number;
  /** Why the limit is reduced or paused, or undefined if it is neither. */
  readonly cause: Trouble | 'paused' | undefined;
};

/** The mean cost is averaged over about this many calls. */
const COSTED_CALLS = 50;

/** Watches one upstream of one limit. Times are integer monotonic milliseconds. */
export class TargetWatch {
  readonly upstream: string;
  readonly health: TargetHealth;
  readonly room = new ProviderHeadroom();
  readonly keys = new ApiKeys();
  /** The end time of a pause requested by the upstream, or undefined if no pause is active. */
  pausedUntilMs: number | undefined;
  rule: LimitRule;
  readonly #sinceMs: number;
  readonly #pace = new Pace();
  readonly #backoff = new PriorityBackoff();
  #unitsPerCall = 1;
  #costed = 0;
  readonly #reported = new Set<Adaptation['cause']>();

  constructor(rule: LimitRule, upstream: string, target: AdaptiveTarget, nowMs: number) {
    this.rule = rule;
    this.upstream = upstream;
    this.#sinceMs = nowMs;
    this.health = new TargetHealth(target, nowMs);
  }

  /** The rules that are now enforced in addition to the limit. */
  get addedRules(): LimitRule[] {
    const { calls } = this.#pace;
    return [
      ...(calls === undefined ? [] : [toShrunkRule(this.rule, this.upstream, calls)]),
      ...(this.pausedUntilMs === undefined ? [] : [this.pausedRule]),
    ];
  }

  /** The rule that is enforced during a pause. */
  get pausedRule(): LimitRule {
    return toPausedRule(this.rule, this.upstream, this.#sinceMs);
  }

  get adaptation(): Adaptation {
    const of = { rule: this.rule, upstream: this.upstream, isShadow: isOnlyReported(this.rule) };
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
    const isOneKey = !this.rule.overrides && per.every((part) => part === 'upstream' || part === 'pod');
    return {
      isAtOnce,
      written: isAtOnce ? quota : (1_000 * quota) / shape.windowMs / this.#unitsPerCall,
      scope: shared ? 'shared' : isOneKey ? 'these' : 'key',
      minPercent: adaptive?.minPercent ?? 100,
      depth: this.#backoff.depth,
    };
  }
}

/** How long an API key is assumed to stay in its last observed state: ample quota or low quota. */
const ROOMY_MS = 300_000;
const SHORT_MS = 10_000;

/** The two most recently recorded keys. */
class LastKeys {
  #key: number | undefined;
  #atMs = Number.NEGATIVE_INFINITY;
  #otherAtMs = Number.NEGATIVE_INFINITY;

  note(key: number, nowMs: number): void {
    if (key !== this.#key) this.#otherAtMs = this.#atMs;
    this.#key = key;
    this.#atMs = nowMs;
  }

  /** Returns the last time that a key other than `key` was recorded. */
  otherAtMs(key: number): number {
    return key === this.#key ? this.#otherAtMs : this.#atMs;
  }
}

// Distinguishes an overloaded target from one exhausted API key. A caller with an exhausted key must not slow down
// callers with other keys.

/**
 * Tracks the API keys used to call one target. Each key is identified by a hash. Times are integer monotonic
 * milliseconds.
 */
export class ApiKeys {
  readonly #roomy = new LastKeys();
  readonly #short = new LastKeys();

  /** Records that a call with this key was served, with plenty of quota left. */
  hasRoom(key: number, nowMs: number): void {
    this.#roomy.note(key, nowMs);
  }

  /**
   * Records a 429 response or low quota for this key. Returns true if only this key is affected, meaning that some
   * other key has ample quota and no other key is low.
   */
  isShortAlone(key: number, nowMs: number): boolean {
    this.#short.note(key, nowMs);
    const roomyAtMs = this.#roomy.otherAtMs(key);
    // Another key is assumed to remain low on quota until a subsequent call is served.
    return nowMs - roomyAtMs < ROOMY_MS && this.#short.otherAtMs(key) < Math.min(roomyAtMs, nowMs - SHORT_MS);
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
