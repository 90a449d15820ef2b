// Lists the parts of policies that a simulation excludes, so that a figure of 0 is not mistaken for their effect.

import { policyLabel } from '../denial/denial.ts';
import type { Policy } from '../policy/policy.ts';
import { NAMESPACE_NAME_LABEL } from '../policy/value/selector.ts';
import { lackOf, type Traffic, unloggedIn } from './simulation-plan.ts';

export type UnjudgedRule = {
  readonly policy: string;
  /** The excluded rule: a field of `spec`, or `limits[NAME]`. */
  readonly rule: string;
  /** Why the rule is not simulated, in one sentence. */
  readonly why: string;
};

type Part = readonly [rule: string, isThere: (policy: Policy) => boolean, why: string];

const OF_ALL: readonly Part[] = [
  [
    'selector',
    ({ selector }) => selector.length > 0,
    'Labels are not known: the policy was applied to every agent.',
  ],
  [
    'namespaceSelector',
    ({ namespaceSelector }) => namespaceSelector.some(({ key }) => key !== NAMESPACE_NAME_LABEL),
    'Labels of namespaces are not known: only their names were compared.',
  ],
  [
    'adaptive',
    ({ adaptive }) => adaptive !== undefined,
    'Limits kept their full size, whatever the provider did.',
  ],
];

const OF_LOGS: readonly Part[] = [
  [
    'restrictedActions',
    ({ restrictedActions }) => restrictedActions.length > 0,
    'A log has no arguments: only the names of tools were judged, no shell command or query.',
  ],
  [
    'requireApproval',
    ({ requireApproval = [] }) => requireApproval.length > 0,
    'Nobody was asked: these calls count as approved at once.',
  ],
  [
    'sessions.maxSubagentDepth',
    ({ sessions }) => sessions?.maxSubagentDepth !== undefined,
    'A log does not tell subagents apart.',
  ],
  ['priority', ({ priority }) => priority !== 'Normal', 'All agents waited with the same priority.'],
  [
    'anomaly',
    ({ anomaly }) => anomaly !== 'None',
    'A log has no prompts, in which loops are found. Try --runaway.',
  ],
];

/** Lists the rules that are not simulated, in policy order. */
export function unjudgedRules(policies: readonly Policy[], traffic: Traffic): UnjudgedRule[] {
  const parts = traffic === 'logged' ? [...OF_ALL, ...OF_LOGS] : OF_ALL;
  const lacking = traffic === 'logged' ? 'A log has no' : 'The invented calls have no';
  return policies.flatMap((policy) => {
    const unjudged = (rule: string, why: string): UnjudgedRule => ({
      policy: policyLabel(policy),
      rule,
      why,
    });
    const leftOut = (rule: string, lack: string | undefined): UnjudgedRule[] =>
      lack === undefined ? [] : [unjudged(rule, `${lacking} ${lack}: it was left out.`)];
    const restricted = traffic === 'logged' ? policy.restrictedCalls : [];
    return [
      ...policy.limits.flatMap((limit) => leftOut(`limits[${limit.name}]`, lackOf(limit))),
      ...policy.limits
        .filter(({ onLimit }) => onLimit.kind === 'Ask')
        .map(({ name }) =>
          unjudged(`limits[${name}].onLimit`, 'Nobody was asked for more: these calls count as denied.'),
        ),
      ...restricted.flatMap(({ when }, at) => leftOut(`restrictedCalls[${at}]`, unloggedIn(when))),
      ...parts.filter(([, isThere]) => isThere(policy)).map(([rule, , why]) => unjudged(rule, why)),
    ];
  });
}
