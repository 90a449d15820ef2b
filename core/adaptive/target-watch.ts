// One limit and one upstream that it names: how the upstream is, and what follows for the calls that the limit counts.

import type { LimitRule } from '../policy/plan.ts';
import type { AdaptiveTarget } from '../policy/policy.ts';
import { NORMAL, type Priorities, weightUnder } from '../policy/priority.ts';
import { isOnlyReported, toPausedRule, toShrunkRule } from './added-rules.ts';
import { ApiKeys } from './api-keys.ts';
import { Pace, type PaceBounds, type Seen, type Trouble } from './pace.ts';
import { ProviderRoom } from './provider-room.ts';
import { RightOfWay } from './right-of-way.ts';
import { TargetHealth } from './target-health.ts';

/** How a limit stands for one upstream. */
export type Adaptation = {
  readonly rule: LimitRule;
  readonly upstream: string;
  readonly isShadow: boolean;
  /** What is left of the limit, from 0 to 1; see `Pace.wholeOf`. */
  readonly share: number;
  /** Undefined where it is as written. */
  readonly cause: Trouble | 'paused' | undefined;
};

/** The mean cost is that of about so many calls. */
const COSTED_CALLS = 50;

/** Time is an argument: whole monotonic milliseconds. */
export class TargetWatch {
  readonly upstream: string;
  readonly health: TargetHealth;
  readonly room = new ProviderRoom();
  readonly keys = new ApiKeys();
  /** Undefined while the upstream has not asked for a pause. */
  pausedUntilMs: number | undefined;
  rule: LimitRule;
  readonly #sinceMs: number;
  readonly #pace = new Pace();
  readonly #rightOfWay = new RightOfWay();
  #unitsPerCall = 1;
  #costed = 0;
  readonly #told = new Set<Adaptation['cause']>();

  constructor(rule: LimitRule, upstream: string, target: AdaptiveTarget, nowMs: number) {
    this.rule = rule;
    this.upstream = upstream;
    this.#sinceMs = nowMs;
    this.health = new TargetHealth(target, nowMs);
  }

  /** What is enforced beside the limit now. */
  get addedRules(): LimitRule[] {
    const { calls } = this.#pace;
    return [
      ...(calls === undefined ? [] : [toShrunkRule(this.rule, this.upstream, calls)]),
      ...(this.pausedUntilMs === undefined ? [] : [this.pausedRule]),
    ];
  }

  /** What is enforced during a pause. */
  get pausedRule(): LimitRule {
    return toPausedRule(this.rule, this.upstream, this.#sinceMs);
  }

  get adaptation(): Adaptation {
    const of = { rule: this.rule, upstream: this.upstream, isShadow: isOnlyReported(this.rule) };
    if (this.pausedUntilMs !== undefined) return { ...of, share: 0, cause: 'paused' };
    const { calls, trouble } = this.#pace;
    if (calls === undefined) return { ...of, share: 1, cause: undefined };
    const whole = this.#pace.wholeOf(this.#bounds);
    return { ...of, share: calls < whole ? calls / whole : 1, cause: trouble };
  }

  /** How it stands, if that is news: each cause once while it is shrunk, and that it is whole again. */
  takeNews(): Adaptation | undefined {
    const { adaptation } = this;
    const { cause } = adaptation;
    const isNews = cause === undefined ? this.#told.size > 0 : !this.#told.has(cause);
    if (cause === undefined) this.#told.clear();
    else this.#told.add(cause);
    return isNews ? adaptation : undefined;
  }

  /** A call costs so many units of the limit. `isGuess`: it counts only until a true cost is known. */
  cost(units: number, isGuess: boolean): void {
    if (!(units > 0) || (isGuess && this.#costed > 0)) return;
    if (!isGuess) this.#costed = Math.min(COSTED_CALLS, this.#costed + 1);
    this.#unitsPerCall += (units - this.#unitsPerCall) / Math.max(1, this.#costed);
  }

  /** Does what is due. True if `addedRules` may be others now. `priorities`: those of this sidecar. */
  step(priorities: Priorities, nowMs: number): boolean {
    const isResumed = this.pausedUntilMs !== undefined && nowMs >= this.pausedUntilMs;
    if (isResumed) this.pausedUntilMs = undefined;
    const before = this.#pace.calls;
    const seen = this.health.step(this.rule.unit === 'Concurrency', nowMs);
    if (seen === undefined) return isResumed;
    this.#rightOfWay.weight = weightUnder(this.rule.shared ? priorities : NORMAL, this.rule);
    // One that had to shrink knows already that the others cannot give enough.
    const isWaiting = this.#rightOfWay.waits(seen) && before === undefined;
    if (!isWaiting) this.#adapt(seen, nowMs);
    this.health.isUnusual = isWaiting || this.#pace.calls !== undefined;
    return isResumed || this.#pace.calls !== before;
  }

  #adapt(seen: Omit<Seen, 'room'>, nowMs: number): void {
    if (this.health.acceptsLatency(seen, nowMs)) this.#pace.lift();
    else this.#pace.step({ ...seen, room: this.room.take() }, this.#bounds);
  }

  get #bounds(): PaceBounds {
    const { unit, quota, shape, shared, per, adaptive } = this.rule;
    const isAtOnce = unit === 'Concurrency';
    const isOneKey = per.every((part) => part === 'upstream' || part === 'pod');
    return {
      isAtOnce,
      written: isAtOnce ? quota : (1_000 * quota) / shape.windowMs / this.#unitsPerCall,
      scope: shared ? 'shared' : isOneKey ? 'these' : 'key',
      minPercent: adaptive?.minPercent ?? 100,
      depth: this.#rightOfWay.depth,
    };
  }
}
