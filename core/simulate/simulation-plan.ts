// Policies as a simulation enforces them: without mode Shadow, and without rules that need data that a log lacks.

import { type Call, type CustomValues, UNKNOWN } from '../call/call.ts';
import { denyRestricted } from '../decide/deny.ts';
import { SessionBounds } from '../decide/session-bounds.ts';
import type { Denial } from '../denial/denial.ts';
import {
  type PolicySet,
  planPolicySet,
  planStops,
  type Reach,
  type SessionRule,
  selects,
} from '../policy/plan.ts';
import type { Limit, Policy } from '../policy/policy.ts';
import { type Restriction, restrictionsOf } from '../policy/restriction.ts';
import type { Stop } from '../policy/stop-rule.ts';
import { EVERYTHING, NAMESPACE_NAME_LABEL } from '../policy/value/selector.ts';
import { readsAttribute } from '../policy/when/when.ts';
import { denyStopped, findStop } from '../stops/stop.ts';

/** The labels that a simulation knows of an agent. */
export const NO_LABELS = { labels: {}, namespaceLabels: {} };

/** Attributes that expressions can read but that no log has. */
const UNLOGGED = ['args', 'path', 'method', 'maxOutputTokens'] as const;

/** The first attribute that the expression reads and a log lacks. */
export function unloggedIn(when: string | undefined): string | undefined {
  const name = when === undefined ? undefined : UNLOGGED.find((each) => readsAttribute(when, each));
  return name && `call.${name}`;
}

/** The attribute that a log lacks to evaluate this limit; undefined if it lacks none. */
export function lackOf({ unit, match }: Limit): string | undefined {
  return unit === 'ArgumentSum' ? 'call.args' : unloggedIn(match.when);
}

/** The policy in mode Enforce, for agents with any labels, with only the rules that a simulation can evaluate. */
export function toJudged(policy: Policy): Policy {
  return {
    ...policy,
    mode: 'Enforce',
    selector: EVERYTHING,
    namespaceSelector: policy.namespaceSelector.filter(({ key }) => key === NAMESPACE_NAME_LABEL),
    limits: policy.limits
      .filter((limit) => lackOf(limit) === undefined)
      .map((limit) => ({ ...limit, mode: 'Enforce' })),
    restrictedCalls: policy.restrictedCalls.filter(({ when }) => unloggedIn(when) === undefined),
    adaptive: undefined,
  };
}

/** Whether the policy applies to calls of this namespace. */
export function holdsIn(policy: Policy, tenant: string, reach: Reach): boolean {
  return selects(policy, { labels: {}, namespaceLabels: { [NAMESPACE_NAME_LABEL]: tenant } }, reach);
}

/** The rules of one policy that deny calls regardless of limits. */
type Bans = {
  readonly isFor: (tenant: string) => boolean;
  readonly stops: readonly Stop[];
  readonly sessions: readonly SessionRule[];
  readonly bounds: SessionBounds;
  readonly restrictions: readonly Restriction[];
};

/** One set of rules for the calls of all sidecars and namespaces. */
export class SimulationPlan {
  /** The limits, in the form that a decider takes. */
  readonly limits: PolicySet;
  readonly #bans: readonly Bans[];
  readonly #missing: CustomValues | undefined;

  /** With `reach` `process`, a policy also applies outside its namespace. */
  constructor(policies: readonly Policy[], reach: Reach) {
    const plans = policies.map(toJudged).map((policy) => {
      const forAll = [{ ...policy, namespaceSelector: EVERYTHING }];
      const { rules, tools, sessions = [] } = planPolicySet(forAll, NO_LABELS, 1);
      const isFor = (tenant: string): boolean => holdsIn(policy, tenant, reach);
      return {
        rules: rules.map((rule) => ({ ...rule, countsTenant: isFor })),
        isFor,
        stops: planStops(forAll, NO_LABELS, 1, 'process'),
        sessions,
        bounds: new SessionBounds(),
        restrictions: tools.flatMap(restrictionsOf).filter(({ readsArgs }) => readsArgs !== true),
      };
    });
    this.limits = { revision: 1, rules: plans.flatMap(({ rules }) => rules), tools: [] };
    const parts = policies.flatMap(({ customParts = [] }) => customParts);
    this.#missing = parts.length === 0 ? undefined : Object.fromEntries(parts.map((part) => [part, UNKNOWN]));
    this.#bans = plans.filter(
      ({ stops, sessions, restrictions }) => stops.length + restrictions.length + sessions.length > 0,
    );
  }

  /** The call with a value for each custom part of these policies, as a sidecar gives it. */
  withKeys(call: Call): Call {
    return this.#missing === undefined ? call : { ...call, keys: { ...this.#missing, ...call.keys } };
  }

  /** Records the arrival of a call. Returns its denial if it is denied before limits are checked. */
  denialOf(call: Call, wallMs: number): Denial | undefined {
    let denial: Denial | undefined;
    for (const bans of this.#bans) {
      if (!bans.isFor(call.tenant)) continue;
      if (bans.sessions.length > 0) bans.bounds.begin(call, wallMs);
      denial ??= denialBy(bans, call, wallMs);
    }
    return denial;
  }
}

function denialBy(
  { stops, sessions, bounds, restrictions }: Bans,
  call: Call,
  wallMs: number,
): Denial | undefined {
  const stop = findStop(stops, call, wallMs);
  if (stop !== undefined) return denyStopped(stop, 'STOPPED');
  const restriction = restrictions.find(
    ({ covers, condition }) => covers(call) && condition?.(call) !== false,
  );
  return (
    bounds.denialOf(call, sessions, 'Enforce', wallMs) ?? (restriction && denyRestricted(restriction, call))
  );
}
