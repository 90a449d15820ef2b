// The targets at one upstream under one limit. If the limit's `per` has the model or the tool, each of those is a target.
//
// One more target stands for all the others: it observes the first call to each model or tool, and every call to those
// for which there is no room. So a failing upstream is noticed even if no two calls go to the same model or tool.

import type { Call, KeyPart } from '../call/call.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { AdaptiveTarget } from '../policy/policy.ts';
import { WatchedTarget } from './target.ts';
import { TargetWatch } from './target-watch.ts';
import { identify, targetPartsOf, toScopeKey, WHOLE_UPSTREAM } from './watch-scope.ts';

/** Maximum number of models and tools that are targets. The cap is needed because clients supply their names. */
const MAX_TARGETS = 64;

/** After this long without a call, a healthy target may lose its place to a new one. */
const IDLE_MS = 60_000;

/** `target` throttles the call. `others` is set if the call is the first to its target, and only observes it. */
export type CalledTargets = { readonly target: WatchedTarget; readonly others?: WatchedTarget };

/** Times are integer monotonic milliseconds. */
export class UpstreamTargets {
  readonly #parts: readonly KeyPart[];
  readonly #others: WatchedTarget;
  readonly #named = new Map<string, { readonly target: WatchedTarget; calledAtMs: number }>();
  #serial = 0;

  constructor(rule: LimitRule, upstream: string, objectives: AdaptiveTarget, nowMs: number) {
    this.#parts = targetPartsOf(rule.per);
    const appliesToTarget = (call: Call): boolean => !this.#named.has(identify(call, this.#parts));
    const scope = this.#parts.length === 0 ? WHOLE_UPSTREAM : { ...WHOLE_UPSTREAM, appliesToTarget };
    this.#others = new WatchedTarget(new TargetWatch({ rule, upstream, scope }, objectives, nowMs));
  }

  get all(): WatchedTarget[] {
    return [this.#others, ...Array.from(this.#named.values(), ({ target }) => target)];
  }

  /** Returns the targets of a call that is being sent. */
  of(call: Call, nowMs: number): CalledTargets {
    const others = this.#others;
    if (this.#parts.length === 0) return { target: others };
    const name = identify(call, this.#parts);
    const known = this.#named.get(name);
    if (known !== undefined) {
      known.calledAtMs = nowMs;
      return { target: known.target };
    }
    // A new name is no way out of a restriction.
    if (others.watch.isRestricting || !this.#makeRoom(nowMs)) return { target: others };
    const { rule, upstream, health } = others.watch;
    const scope = {
      id: `/target-${this.#serial++}`,
      key: toScopeKey(call, this.#parts),
      appliesToTarget: (other: Call) => identify(other, this.#parts) === name,
    };
    const target = new WatchedTarget(new TargetWatch({ rule, upstream, scope }, health.target, nowMs));
    this.#named.set(name, { target, calledAtMs: nowMs });
    return { target, others };
  }

  #makeRoom(nowMs: number): boolean {
    if (this.#named.size < MAX_TARGETS) return true;
    for (const [name, { target, calledAtMs }] of this.#named)
      if (nowMs - calledAtMs > IDLE_MS && !target.watches.some(({ isRestricting }) => isRestricting))
        return this.#named.delete(name);
    return false;
  }
}
