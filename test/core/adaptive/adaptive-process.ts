// One sidecar in virtual time: a YAML policy, the real decider and the real adaptive limits.

import { parse } from 'yaml';
import { AdaptiveLimits, STEP_MS } from '../../../core/adaptive/adaptive-limits.ts';
import type { Adaptation } from '../../../core/adaptive/target-watch.ts';
import type { Call } from '../../../core/call/call.ts';
import { hashString } from '../../../core/common/hash-string.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { type LimitScope, type PolicySet, planPolicySet } from '../../../core/policy/plan.ts';
import type { HeldCall } from '../../../core/queue/hold-queue.ts';
import { createDecider } from '../decide/obedient-callers.ts';
import { amounts, costOf, createCall } from '../sample-rules.ts';
import type { Surroundings, Target } from './targets.ts';

/** The result that a caller sees: the target's status, or 429 with a denial. */
export type Outcome = { readonly status: number; readonly waitMs: number; readonly denial?: Denial };

/** The usage of every call. */
const USED = { Requests: 1, Concurrency: 1, TotalTokens: 1_000 };
const COST = costOf(USED);
const ACTUAL = amounts(USED);

/** The rules of a policy with this spec, in YAML. */
export function planOf(spec: string, reach: LimitScope = 'process'): PolicySet {
  const head = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name: 'test' } };
  const parsed = parsePolicy({ ...head, spec: parse(spec) });
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  const namespaceLabels = { 'kubernetes.io/metadata.name': 'default' };
  return planPolicySet([parsed.policy], { labels: {}, namespaceLabels }, 1, reach);
}

/**
 * By default, each user has an API key. With a control plane, the owner grants every call, so only the process's local rules can
 * throttle one.
 */
export class AdaptiveProcess {
  readonly decider = createDecider([]);
  readonly adaptive = new AdaptiveLimits(this.decider);
  readonly news: Adaptation[] = [];
  /** The number of allowed calls that a Shadow limit would have denied. */
  shadowed = 0;
  readonly #world: Surroundings;
  readonly #held = new Map<HeldCall, (decision: Decision) => void>();
  readonly #wakeAt: (atMs: number) => void;
  readonly #shared: ReadonlySet<string>;

  constructor(world: Surroundings, policySet: PolicySet) {
    const { agenda } = world;
    this.#world = world;
    this.#shared = new Set(policySet.rules.filter(({ shared }) => shared).map(({ id }) => id));
    this.#wakeAt = agenda.createTimer(() => this.#wake());
    this.adaptive.apply(policySet, agenda.nowMs);
    this.adaptive.onChange((adaptation) => this.news.push(adaptation));
    const step = (): void => {
      if (this.adaptive.step(agenda.nowMs)) this.#wake();
      agenda.at(agenda.nowMs + STEP_MS, step);
    };
    agenda.at(agenda.nowMs + world.choices.between(1, STEP_MS), step);
  }

  /** The fraction that remains of the first limit that has received a call. */
  get share(): number {
    return this.adaptive.adaptations[0]?.share ?? 1;
  }

  call(given: Partial<Call>, target: Target, done: (outcome: Outcome) => void, apiKey?: string): void {
    const { agenda, choices } = this.#world;
    const call = createCall({ kind: 'HTTP', ...given });
    const hash = choices.between(0, 1e9);
    const decided = (decision: Decision): void => {
      if (decision.kind === 'hold') this.#held.set(decision.held, decided);
      else if (decision.kind === 'deny')
        done({ status: 429, waitMs: decision.denial.waitMs, denial: decision.denial });
      else if (decision.kind === 'allow') {
        if (decision.shadow !== undefined) this.shadowed += 1;
        const watched = this.adaptive.watch(call, decision.chain, COST, agenda.nowMs);
        target.take((answer) => {
          watched?.recordResponse(answer, hashString(apiKey ?? call.user), agenda.nowMs);
          watched?.end('served', ACTUAL, agenda.nowMs);
          this.decider.settle(decision.reservation, ACTUAL, agenda.nowMs);
          this.#wakeAt(agenda.nowMs);
          done({ status: answer.status, waitMs: answer.retryAfterMs });
        });
      }
    };
    const terms = { kind: 'granted', rules: this.#shared } as const;
    const request = { call, cost: COST, metering: 'complete', hold: { maxHoldMs: 60_000 }, terms } as const;
    decided(this.decider.decide({ ...request, callerHash: () => hash }, agenda.nowMs));
    this.#wakeAt(this.decider.nextWakeMs());
  }

  #wake(): void {
    const { nowMs } = this.#world.agenda;
    for (const { held, decision } of this.decider.wake(nowMs)) {
      this.#held.get(held)?.(decision);
      this.#held.delete(held);
    }
    this.#wakeAt(Math.max(nowMs + 1, this.decider.nextWakeMs()));
  }
}
