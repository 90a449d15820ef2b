// The adaptive limits of one process. Monitors the health of targets, and passes the decider the configured rules plus
// additional rules that throttle or pause calls to unhealthy targets.

import type { Call } from '../call/call.ts';
import { type CallCost, NO_COST, TYPICAL } from '../call/cost.ts';
import { createCostVector, UNIT_INDEX } from '../call/unit.ts';
import type { Chain } from '../chain/chain.ts';
import { NO_HOLD } from '../chain/hold-policy.ts';
import type { Decider } from '../decide/decider.ts';
import type { LimitRule, PolicySet } from '../policy/plan.ts';
import type { AdaptiveTarget } from '../policy/policy.ts';
import { NORMAL } from '../policy/priority.ts';
import { hasWildcard, matchesGlob } from '../policy/value/glob.ts';
import type { WatchedTarget } from './target.ts';
import type { Adaptation, TargetWatch } from './target-watch.ts';
import { type CalledTargets, UpstreamTargets } from './upstream-targets.ts';
import { WatchedCall } from './watched-call.ts';

/** The interval at which `step` should be called. */
export const STEP_MS = 100;

/** Maximum pause, after which calls probe the target again. Clients give up if they must wait a minute. */
const LONGEST_PAUSE_MS = 30_000;

/**
 * Maximum number of upstreams monitored per limit. The cap is needed because gRPC API clients supply the upstream
 * names.
 */
const MAX_UPSTREAMS = 64;

/**
 * Times are integer monotonic milliseconds. After `apply` and `step`, the caller must wake the decider's held calls.
 */
export class AdaptiveLimits {
  readonly #decider: Decider;
  #written: PolicySet = { revision: 0, rules: [], tools: [] };
  /** Keyed by adaptive rule id, then by upstream. */
  #upstreams = new Map<string, Map<string, UpstreamTargets>>();
  #changed: (adaptation: Adaptation) => void = () => undefined;

  constructor(decider: Decider) {
    this.#decider = decider;
  }

  /** Whether any limit is adaptive. If not, `step` has nothing to do. */
  get isOn(): boolean {
    return this.#upstreams.size > 0;
  }

  /** The state of each target that has received a call, and of each caller that has lately failed alone. */
  get adaptations(): Adaptation[] {
    return this.#all.map(({ adaptation }) => adaptation);
  }

  /** Sets the listener that is called when a limit shrinks for a new cause, and when it is fully restored. */
  onChange(changed: (adaptation: Adaptation) => void): void {
    this.#changed = changed;
  }

  /** Call this instead of `Decider.apply`. Measurements are preserved for targets that are still monitored. */
  apply(policySet: PolicySet, nowMs: number): void {
    const before = this.#upstreams;
    this.#written = policySet;
    this.#upstreams = new Map();
    for (const rule of policySet.rules.filter(({ adaptive }) => adaptive !== undefined)) {
      const upstreams = before.get(rule.id) ?? new Map<string, UpstreamTargets>();
      this.#upstreams.set(rule.id, upstreams);
      for (const [upstream, { all }] of upstreams) {
        const target = targetOf(rule, upstream);
        if (target === undefined) upstreams.delete(upstream);
        else
          for (const watch of all.flatMap(({ watches }) => watches))
            [watch.rule, watch.health.target] = [rule, target];
      }
    }
    this.#enforce(nowMs);
  }

  /**
   * Starts tracking an allowed call as it is sent. Returns undefined if its target is not watched. The caller must call
   * `end` on the result.
   */
  watch(call: Call, { rules }: Chain, cost: CallCost, nowMs: number): WatchedCall | undefined {
    if (!this.isOn || call.isFromModel === true) return undefined;
    const targets: CalledTargets[] = [];
    for (const rule of rules) {
      const called = this.#targetsAt(rule, call.upstream, nowMs)?.of(call, nowMs);
      if (called === undefined) continue;
      const units = cost[TYPICAL + rule.unitIndex] ?? 0;
      called.target.watch.cost(units, true);
      called.others?.watch.cost(units, true);
      targets.push(called);
    }
    if (targets.length === 0) return undefined;
    return new WatchedCall(call, targets, (watch, ms, atMs) => this.#pause(watch, call, ms, atMs), nowMs);
  }

  /** Evaluates the health of all targets. True if the enforced rules have changed. */
  step(nowMs: number): boolean {
    const { priorities = NORMAL } = this.#written;
    const isChanged = this.#all.filter((watch) => watch.step(priorities, nowMs)).length > 0;
    if (isChanged) this.#enforce(nowMs);
    for (const target of this.#targets) target.sweep(nowMs);
    return isChanged;
  }

  get #targets(): WatchedTarget[] {
    return [...this.#upstreams.values()].flatMap((upstreams) =>
      [...upstreams.values()].flatMap(({ all }) => all),
    );
  }

  get #all(): TargetWatch[] {
    return this.#targets.flatMap(({ watches }) => watches);
  }

  #targetsAt(rule: LimitRule, upstream: string, nowMs: number): UpstreamTargets | undefined {
    const upstreams = rule.adaptive && this.#upstreams.get(rule.id);
    const known = upstreams?.get(upstream);
    if (upstreams === undefined || known !== undefined) return known;
    const target = targetOf(rule, upstream);
    if (target === undefined || upstreams.size >= MAX_UPSTREAMS || hasWildcard(upstream)) return undefined;
    // Look up the configured rule, because the amount in `rule` is specific to the caller's key.
    const written = this.#written.rules.find(({ id }) => id === rule.id) ?? rule;
    const targets = new UpstreamTargets(written, upstream, target, nowMs);
    upstreams.set(upstream, targets);
    return targets;
  }

  #enforce(nowMs: number): void {
    const added = this.#all.flatMap(({ addedRules }) => addedRules);
    const written = this.#written;
    this.#decider.apply(
      added.length === 0 ? written : { ...written, rules: [...written.rules, ...added] },
      nowMs,
    );
    for (const news of this.#all.flatMap((watch) => watch.consumeChange() ?? [])) this.#changed(news);
  }

  #pause(watch: TargetWatch, call: Call, askedMs: number, nowMs: number): void {
    const ms = Math.min(Math.ceil(askedMs), LONGEST_PAUSE_MS);
    const before = watch.pausedUntilMs;
    // The policy may have changed while the call was open.
    if (nowMs + ms <= (before ?? 0) || !this.#all.includes(watch)) return;
    watch.pausedUntilMs = nowMs + ms;
    if (before === undefined) this.#enforce(nowMs);
    const terms = { kind: 'requested', rules: [watch.pausedRule.id] } as const;
    const request = {
      call,
      cost: NO_COST,
      metering: 'complete',
      hold: NO_HOLD,
      callerHash: () => 0,
      terms,
    } as const;
    const { reservation, chain } = this.#decider.resume(request, nowMs);
    const debt = createCostVector();
    debt[UNIT_INDEX.Requests] = ms + (this.#decider.statuses.ofChain(chain, nowMs)[0]?.remaining ?? 0);
    this.#decider.settle(reservation, debt, nowMs);
  }
}

/**
 * Returns the rule's first adaptive target that matches this upstream. Returns undefined if the limit itself does not
 * match the upstream.
 */
function targetOf({ adaptive, match }: LimitRule, upstream: string): AdaptiveTarget | undefined {
  const has = (globs: readonly string[] = []): boolean => globs.some((glob) => matchesGlob(glob, upstream));
  return has(match.upstreams) ? adaptive?.targets.find(({ upstreams }) => has(upstreams)) : undefined;
}
