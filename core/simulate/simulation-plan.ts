// Policies as a simulation enforces them: without Shadow, and without the rules that need more than a log tells.

import type { Call } from '../call/call.ts';
import { denyRestricted } from '../decide/deny.ts';
import { SessionBounds } from '../decide/session-bounds.ts';
import type { Denial } from '../denial/denial.ts';
import { type PolicySet, planPolicySet, planStops, type Reach, selects } from '../policy/plan.ts';
import type { Limit, Policy } from '../policy/policy.ts';
import { type Restriction, restrictionsOf } from '../policy/restriction.ts';
import type { Stop } from '../policy/stop-rule.ts';
import { EVERYTHING, NAMESPACE_NAME_LABEL } from '../policy/value/selector.ts';
import { readsAttribute } from '../policy/when/when.ts';
import { denyStopped, findStop } from '../stop/stop.ts';

/** The labels that a simulation knows of an agent. */
export const NO_LABELS = { labels: {}, namespaceLabels: {} };

/** What expressions can read, and no log has. */
const UNLOGGED = ['args', 'path', 'method', 'maxOutputTokens'] as const;

/** The first attribute that the expression reads and a log lacks. */
export function unloggedIn(when: string | undefined): string | undefined {
  const name = when === undefined ? undefined : UNLOGGED.find((each) => readsAttribute(when, each));
  return name && `call.${name}`;
}

/** What a log lacks to judge this limit; undefined where it lacks nothing. */
export function lackOf({ unit, match }: Limit): string | undefined {
  return unit === 'ArgumentSum' ? 'call.args' : unloggedIn(match.when);
}

/** The policy in mode Enforce, for agents of any labels, with what can be judged of it. */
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

/** Does the policy hold for calls of this namespace? */
export function holdsIn(policy: Policy, tenant: string, reach: Reach): boolean {
  return selects(policy, { labels: {}, namespaceLabels: { [NAMESPACE_NAME_LABEL]: tenant } }, reach);
}

/** What one policy denies whatever its limits have left. */
type Bans = {
  readonly isFor: (tenant: string) => boolean;
  readonly stops: readonly Stop[];
  readonly sessions: SessionBounds;
  readonly restrictions: readonly Restriction[];
};

/** One set of rules for the calls of all sidecars and namespaces. */
export class SimulationPlan {
  /** For a decider. */
  readonly limits: PolicySet;
  readonly #bans: readonly Bans[];

  /** `reach`: with `process` a policy holds outside of its namespace too. */
  constructor(policies: readonly Policy[], reach: Reach) {
    const plans = policies.map(toJudged).map((policy) => {
      const forAll = [{ ...policy, namespaceSelector: EVERYTHING }];
      const { rules, tools, sessions: sessionRules = [] } = planPolicySet(forAll, NO_LABELS, 1);
      const isFor = (tenant: string): boolean => holdsIn(policy, tenant, reach);
      const sessions = new SessionBounds();
      sessions.apply(sessionRules);
      return {
        rules: rules.map((rule) => ({ ...rule, countsTenant: isFor })),
        isFor,
        stops: planStops(forAll, NO_LABELS, 1, 'process'),
        sessions,
        restrictions: tools.flatMap(restrictionsOf).filter(({ readsArgs }) => readsArgs !== true),
      };
    });
    this.limits = { revision: 1, rules: plans.flatMap(({ rules }) => rules), tools: [] };
    this.#bans = plans.filter(
      ({ stops, sessions, restrictions }) => stops.length + restrictions.length > 0 || sessions.isOn,
    );
  }

  /** A call has come. Why it is denied before any limit is asked; undefined where it is not. */
  denialOf(call: Call, wallMs: number): Denial | undefined {
    let denial: Denial | undefined;
    for (const bans of this.#bans) {
      if (!bans.isFor(call.tenant)) continue;
      if (bans.sessions.isOn) bans.sessions.begin(call, wallMs);
      denial ??= denialBy(bans, call, wallMs);
    }
    return denial;
  }
}

function denialBy({ stops, sessions, restrictions }: Bans, call: Call, wallMs: number): Denial | undefined {
  const stop = findStop(stops, call, wallMs);
  if (stop !== undefined) return denyStopped(stop, 'STOPPED');
  const restriction = restrictions.find(
    ({ covers, condition }) => covers(call) && condition?.(call) !== false,
  );
  return sessions.denialOf(call, 'Enforce', wallMs) ?? (restriction && denyRestricted(restriction, call));
}
