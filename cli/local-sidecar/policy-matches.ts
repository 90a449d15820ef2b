// Finds the policies that no call has matched.

import type { Call } from '../../core/call/call.ts';
import { matches } from '../../core/chain/chain-cache.ts';
import { isTool } from '../../core/chain/chain-tree.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import {
  type LimitScope,
  planPolicySet,
  policyOf,
  type Selectable,
  selects,
} from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { compileWhen } from '../../core/policy/when/when.ts';
import type { ConcludedCall } from '../../sidecar/call/call-observer.ts';
import type { OfferedTools } from '../../sidecar/steps/model-tools/offered-tools.ts';
import { CoverageTracker } from './tool-coverage/coverage-tracker.ts';
import type { ToolPatternMatches } from './tool-patterns/pattern-matches.ts';

type Matcher = (call: Call) => boolean;

/**
 * Tracks which policies have matched a call. A policy matches if it selects the call's agent and any of the following
 * is true:
 * - One of its limits applies to the call, or to an alternative model that the call can use.
 * - It has tool rules, and the call is a tool call.
 * - It has a plan ceiling, and the call is a model call.
 * - It has session limits.
 * - It has neither limits nor tool rules.
 */
export class PolicyMatches {
  /** Receives the same policies and calls, to do the same for each tool pattern. */
  readonly toolPatterns: ToolPatternMatches;
  /** Receives the same policies, to find the tools that their actions cover. */
  readonly toolCoverage = new CoverageTracker();
  readonly #matched = new Set<string>();
  /** Unmatched policies, by label. A policy is removed on its first match, so it adds no overhead to later calls. */
  #unmatched = new Map<string, Matcher>();
  /** The labels of the policies that select the agent, and can match only tool calls. */
  #toolsOnly = new Set<string>();
  #hasToolCalls = false;

  constructor(toolPatterns: ToolPatternMatches) {
    this.toolPatterns = toolPatterns;
  }

  /** Sets the active policies. Control plane policies that select other agents are ignored. */
  loaded(policies: readonly Policy[], agent: Selectable, reach: LimitScope, agentName: string): void {
    const selecting = policies.filter((policy) => selects(policy, agent, reach));
    this.toolPatterns.loaded(selecting);
    this.toolCoverage.loaded(selecting, agentName);
    this.#toolsOnly = new Set(selecting.filter(isForToolsOnly).map(policyLabel));
    this.#unmatched = new Map(
      policies
        .filter((policy) => reach === 'process' || selects(policy, agent, reach))
        .filter((policy) => !this.#matched.has(policyLabel(policy)))
        .map((policy) => {
          let matcher: Matcher | undefined;
          const lazy: Matcher = (call) => {
            matcher ??= toMatcher(policy, agent, reach);
            return matcher(call);
          };
          return [policyLabel(policy), lazy];
        }),
    );
  }

  /** Records the tools of a model request. */
  offered(tools: OfferedTools): void {
    this.toolPatterns.offered(tools.offers, tools.body);
    this.toolCoverage.offered(tools);
  }

  /** Records a decision. Call it for every call, whether allowed, denied or abandoned. */
  decided(result: ConcludedCall): void {
    this.#hasToolCalls ||= isTool(result.call);
    if (isTool(result.call)) this.toolPatterns.called(result.call.toolNames);
    if (this.#unmatched.size === 0) return;
    const involved = involvedPolicies(result);
    for (const [label, isMatch] of this.#unmatched) {
      if (!involved.includes(label) && !isMatch(result.call)) continue;
      this.#unmatched.delete(label);
      this.#matched.add(label);
    }
  }

  /** The labels of the active policies that have matched no call. */
  unmatched(): readonly string[] {
    return [...this.#unmatched.keys()];
  }

  /** Like `unmatched`, but omits the policies for tools if no tool was called, because that suggests no mistake. */
  unexpectedlyUnmatched(): readonly string[] {
    return this.unmatched().filter((label) => this.#hasToolCalls || !this.#toolsOnly.has(label));
  }
}

function isForToolsOnly({ limits }: Policy): boolean {
  return limits.every(({ unit, match }) => unit === 'ToolCalls' || match.tools !== undefined);
}

/**
 * Returns the labels of the policies that charged, held or denied a call. Such a policy may have matched only the
 * call's fallback or helper model.
 */
function involvedPolicies({ charged, denial, shadow, waited }: ConcludedCall): string[] {
  const rules = [...((charged?.chain.whole ?? charged?.chain)?.rules ?? []), waited.heldBy ?? []].flat();
  const violations = [denial, shadow].flatMap((each) => each?.violations ?? []);
  return [...rules.map(policyOf), ...violations.map(({ policy }) => policy)].map(policyLabel);
}

function toMatcher(policy: Policy, agent: Selectable, reach: LimitScope): Matcher {
  if (!selects(policy, agent, reach)) return () => false;
  const { rules, tools } = planPolicySet([policy], agent, 0, reach);
  if (policy.sessions !== undefined || rules.length + tools.length === 0) return () => true;
  const limits = rules.map((rule) => ({
    rule,
    condition: rule.match.when === undefined ? undefined : compileWhen(rule.match.when, rule.knownDomains),
  }));
  return (call) =>
    (policy.planCeilingPercent !== undefined && call.kind === 'LLM') ||
    (tools.length > 0 && isTool(call)) ||
    limits.some(({ rule, condition }) => matches(rule, call) && condition?.(call) !== false);
}
