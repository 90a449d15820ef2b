// Decides what happens to a call of which Flyball could not read everything. A route or a parser states the facts that
// it cannot supply. Each kind of rule states here the facts that it needs.

import { type Call, UNREADABLE_MODEL } from '../call/call.ts';
import { matches } from '../chain/chain-cache.ts';
import type { Denial, PolicyName } from '../denial/denial.ts';
import { countsAgentTools } from '../policy/agent-tools.ts';
import { type LimitRule, type PolicySet, policyOf, type ToolRule } from '../policy/plan.ts';
import type { Stop } from '../policy/stop-rule.ts';
import { isInScope } from '../policy/tenant-scope.ts';
import { readsAttribute } from '../policy/when/when.ts';
import type { AnomalyPlan } from '../runaways/anomaly-plan.ts';
import { findStop } from '../stops/stop.ts';
import { restrictsAgentTools } from './tool-policies.ts';

/** What a rule may need to know about a call, in the words of a denial. */
const FACT_WORDS = {
  toolCalls: 'the tool calls in the response',
  providerTools: 'the tools that the provider runs',
  conversation: 'the conversation',
  user: 'the user',
  session: 'the session',
  model: 'the model',
  modelNames: 'the real name of each model',
  cost: 'the cost of the call',
} as const;

export type Fact = keyof typeof FACT_WORDS;

/** The facts that rules on tools need. */
export const TOOL_FACTS: readonly Fact[] = ['toolCalls', 'providerTools'];

/** The facts that Flyball could not read for one call. */
export type MissingFacts = {
  readonly facts: readonly Fact[];
  /** One sentence with the cause and the fix. It never quotes the request. */
  readonly why: string;
  /** Set if the request is at fault, and not its route. */
  readonly fault?: Pick<Denial, 'class' | 'reason'>;
};

/** The rules that are in effect. `stops` have not expired. */
export type FactRules = Pick<PolicySet, 'rules' | 'tools'> & {
  readonly stops: readonly Stop[];
  readonly anomaly?: AnomalyPlan | undefined;
};

/** The facts that one rule needs for a call. */
type Need = { readonly facts: readonly Fact[]; readonly policy?: PolicyName; readonly shadow?: boolean };

/** A denial for a missing fact. If `isShadow` is true, only Shadow rules need the fact, and the call may pass. */
export type FactDenial = { readonly denial: Denial; readonly isShadow: boolean };

/**
 * Denies a call if a rule needs one of its missing facts. Limits on the cost or on a particular model are left to the
 * decider, which knows whether their conditions hold.
 */
export function findFactDenial(active: FactRules, call: Call, missing: MissingFacts): FactDenial | undefined {
  const { tools, rules, stops, anomaly } = active;
  const needs = [
    ...tools.map((rule) => needOfToolRule(rule, call)),
    ...rules.map((rule) => needOfLimit(rule, call)),
    ...stops.map((stop) => needOfStop(stop, call, missing)),
    ...(anomaly === undefined ? [] : [needOfAnomaly(anomaly)]),
  ];
  const unmet = needs.flatMap(({ facts, ...need }) => {
    const fact = facts.find((each) => missing.facts.includes(each));
    return fact === undefined ? [] : [{ ...need, fact }];
  });
  const first = unmet.find(({ shadow }) => !shadow) ?? unmet[0];
  return first && { denial: denyMissingFact(first.fact, missing, first.policy), isShadow: !!first.shadow };
}

/** The denial of a call that lacks a fact which a rule of this policy needs. */
export function denyMissingFact(fact: Fact, { why, fault }: MissingFacts, policy?: PolicyName): Denial {
  return {
    class: 'FORBIDDEN',
    reason: 'CALL_NOT_READABLE',
    ...fault,
    waitMs: 0,
    violations: [],
    ...(policy && { policy }),
    detail: `A rule needs ${FACT_WORDS[fact]}. ${why}`,
  };
}

function needOfToolRule(rule: ToolRule, call: Call): Need {
  const applies = restrictsAgentTools(rule) && isInScope(rule, call.tenant);
  return { facts: applies ? TOOL_FACTS : [], policy: policyOf(rule), shadow: rule.shadow };
}

function needOfLimit(rule: LimitRule, call: Call): Need {
  const { tools, kinds, ...ofCaller } = rule.match;
  const countsTools = countsAgentTools(rule, rule.agentTools) && matches({ ...rule, match: ofCaller }, call);
  const facts = [...(countsTools ? TOOL_FACTS : []), ...(matches(rule, call) ? keyFactsOf(rule) : [])];
  return { facts: [...facts, ...nameFactsOf(rule, call)], policy: policyOf(rule), shadow: rule.shadow };
}

/** A limit that tells the models of this upstream apart needs their names to stay what they are. */
function nameFactsOf(rule: LimitRule, call: Call): Fact[] {
  const { models, when } = rule.match;
  const readsModel =
    models !== undefined ||
    rule.per.includes('model') ||
    (when !== undefined && readsAttribute(when, 'model'));
  return readsModel && matches(rule, { ...call, model: UNREADABLE_MODEL }) ? ['modelNames'] : [];
}

/** The facts by which a limit chooses its bucket. */
function keyFactsOf({ per, unit, match: { when } }: LimitRule): Fact[] {
  const facts: Fact[] = (['user', 'session'] as const).filter(
    (part) => per.includes(part) || (when !== undefined && readsAttribute(when, part)),
  );
  if (unit === 'Sessions') facts.push('session');
  if (per.includes('model')) facts.push('model');
  return facts;
}

/** A stop needs the missing facts that its target names, if the rest of the target covers the call. */
function needOfStop(stop: Stop, call: Call, missing: MissingFacts): Need {
  const { user, session, tool } = stop.target;
  const lacks = (fact: Fact): boolean => missing.facts.includes(fact);
  const mayReach = findStop(
    [
      {
        ...stop,
        target: {
          ...stop.target,
          tool: undefined,
          user: lacks('user') ? undefined : user,
          session: lacks('session') ? undefined : session,
        },
      },
    ],
    call,
    0,
  );
  if (mayReach === undefined) return { facts: [] };
  const policy = typeof stop.by === 'string' ? {} : { policy: stop.by };
  // A stop of a tool does not concern the model call itself, whoever makes it.
  if (tool !== undefined) return { facts: TOOL_FACTS, ...policy };
  const facts = (['user', 'session'] as const).filter((part) => stop.target[part] !== undefined);
  return { facts, ...policy };
}

function needOfAnomaly({ action, policy }: AnomalyPlan): Need {
  return { facts: action === 'Alert' ? [] : ['conversation'], policy };
}
