// Adapts policies for a simulation: Shadow mode becomes Enforce, and rules that need data missing from the log are
// dropped.

import { type Call, type CustomValues, UNKNOWN } from '../call/call.ts';
import { type LimitScope, type PolicySet, planPolicySet, planStops, selects } from '../policy/plan.ts';
import type { Limit, OnLimit, Policy } from '../policy/policy.ts';
import type { Stop } from '../policy/stop-rule.ts';
import { EVERYTHING, NAMESPACE_NAME_LABEL } from '../policy/value/selector.ts';
import { readsAttribute } from '../policy/when/when.ts';
import { type AnomalyPlan, planAnomaly } from '../runaways/anomaly-plan.ts';

/** A simulation has no labels for agents or namespaces. */
export const NO_LABELS = { labels: {}, namespaceLabels: {} };

/** Call attributes that expressions can read, but that are never logged. */
const UNLOGGED = ['args', 'path', 'method', 'maxOutputTokens'] as const;

/** Returns the first unlogged attribute that the expression reads. */
export function unloggedIn(when: string | undefined): string | undefined {
  const name = when === undefined ? undefined : UNLOGGED.find((each) => readsAttribute(when, each));
  return name && `call.${name}`;
}

/** The attribute that this limit needs but that is not logged, if any. */
export function missingAttributeOf({ unit, match }: Limit): string | undefined {
  return unit === 'ArgumentSum' ? 'call.args' : unloggedIn(match.when);
}

/** The behavior of `action: Ask` when nobody approves or denies the request. */
const UNASKED: OnLimit = { kind: 'Hold', maxWaitMs: undefined };

/**
 * Adapts a policy for simulation. The result is in Enforce mode, matches agents regardless of labels, and never
 * requests approval. Rules that a simulation cannot evaluate are dropped.
 */
export function toJudged(policy: Policy): Policy {
  return {
    ...policy,
    mode: 'Enforce',
    selector: EVERYTHING,
    namespaceSelector: policy.namespaceSelector.filter(({ key }) => key === NAMESPACE_NAME_LABEL),
    limits: policy.limits
      .filter((limit) => missingAttributeOf(limit) === undefined)
      .map((limit) => ({
        ...limit,
        mode: 'Enforce',
        onLimit: limit.onLimit.kind === 'Ask' ? UNASKED : limit.onLimit,
      })),
    restrictedCalls: policy.restrictedCalls.filter(({ when }) => unloggedIn(when) === undefined),
    requireApproval: undefined,
    adaptive: undefined,
  };
}

/** Whether the policy applies to calls of this namespace. */
export function appliesIn(policy: Policy, tenant: string, reach: LimitScope): boolean {
  return selects(policy, { labels: {}, namespaceLabels: { [NAMESPACE_NAME_LABEL]: tenant } }, reach);
}

/**
 * Where a simulation's calls come from. A synthetic agent calls no tools, has no subagents, and declares what it
 * repeats.
 */
export type Traffic = 'logged' | 'invented';

/** One set of rules for the calls of all sidecars and namespaces. */
export class SimulationPlan {
  /** The policies in the form that a sidecar's governor accepts. */
  readonly policies: PolicySet & {
    readonly stops: readonly Stop[];
    readonly anomaly: AnomalyPlan | undefined;
  };
  readonly #missing: CustomValues | undefined;

  /** If `reach` is `process`, a policy also applies outside its namespace. */
  constructor(policies: readonly Policy[], reach: LimitScope, traffic: Traffic) {
    const judged = policies.map(toJudged);
    const plans = judged.map((policy) => {
      const forAll = [{ ...policy, namespaceSelector: EVERYTHING }];
      const { rules, tools, sessions = [] } = planPolicySet(forAll, NO_LABELS, 1);
      const appliesToTenant = (tenant: string): boolean => appliesIn(policy, tenant, reach);
      const scoped = <Rule>(all: readonly Rule[]): Rule[] =>
        all.map((rule) => ({ ...rule, appliesToTenant }));
      const stops = planStops(forAll, NO_LABELS, 1, 'process');
      return { rules: scoped(rules), tools: scoped(tools), sessions: scoped(sessions), stops: scoped(stops) };
    });
    this.policies = {
      revision: 1,
      rules: plans.flatMap(({ rules }) => rules),
      tools: plans.flatMap(({ tools }) => tools),
      sessions: plans.flatMap(({ sessions }) => sessions),
      stops: plans.flatMap(({ stops }) => stops),
      // Runaway detection needs prompts, which a log does not contain.
      anomaly: traffic === 'invented' ? planAnomaly(judged, NO_LABELS, 1, reach) : undefined,
    };
    const parts = policies.flatMap(({ customParts = [] }) => customParts);
    this.#missing = parts.length === 0 ? undefined : Object.fromEntries(parts.map((part) => [part, UNKNOWN]));
  }

  /** Returns the call with a value for each custom key part that these policies use, as a sidecar would set them. */
  withKeys(call: Call): Call {
    return this.#missing === undefined ? call : { ...call, keys: { ...this.#missing, ...call.keys } };
  }
}
