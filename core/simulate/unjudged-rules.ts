// Lists the policy rules that a simulation skips, so that users do not read a result of 0 as "this rule had no effect".

import { policyLabel } from '../denial/denial.ts';
import type { Policy } from '../policy/policy.ts';
import { isActionEntry } from '../policy/tool-list.ts';
import { NAMESPACE_NAME_LABEL } from '../policy/value/selector.ts';
import { missingAttributeOf, type Traffic, unloggedIn } from './simulation-plan.ts';

export type UnjudgedRule = {
  readonly policy: string;
  /** The excluded rule: a field of `spec`, or `limits[NAME]`. */
  readonly rule: string;
  /** Why the rule is not simulated, in one sentence. */
  readonly why: string;
};

type Part = readonly [rule: string, isThere: (policy: Policy) => boolean, why: string];

const ALWAYS_UNJUDGED: readonly Part[] = [
  [
    'selector',
    ({ selector }) => selector.length > 0,
    'Agent labels are unknown, so the policy was applied to every agent.',
  ],
  [
    'namespaceSelector',
    ({ namespaceSelector }) => namespaceSelector.some(({ key }) => key !== NAMESPACE_NAME_LABEL),
    'Namespace labels are unknown, so only namespace names were matched.',
  ],
  [
    'adaptive',
    ({ adaptive }) => adaptive !== undefined,
    'Limits were simulated at their full size, regardless of provider latency and errors.',
  ],
  [
    'planCeilingPercent',
    ({ planCeilingPercent }) => planCeilingPercent !== undefined,
    "The provider's readings of the plan are unknown, so the ceiling was not applied.",
  ],
];

const ONLY_NAMES =
  'Logs do not contain arguments, so only tool names were checked, not shell commands or queries.';

const UNJUDGED_IN_LOGS: readonly Part[] = [
  ['restrictedActions', ({ restrictedActions }) => restrictedActions.length > 0, ONLY_NAMES],
  ['restrictedTools', ({ restrictedTools }) => restrictedTools.some(isActionEntry), ONLY_NAMES],
  [
    'restrictedCalls',
    ({ restrictedCalls }) => restrictedCalls.some(({ tools }) => tools.some(isActionEntry)),
    ONLY_NAMES,
  ],
  ['limits', ({ limits }) => limits.some(({ match }) => match.tools?.some(isActionEntry)), ONLY_NAMES],
  ['stops', ({ stops }) => stops.some(({ target }) => isActionEntry(target.tool ?? '')), ONLY_NAMES],
  [
    'requireApproval',
    ({ requireApproval = [] }) => requireApproval.some(({ tools }) => tools.some(isActionEntry)),
    ONLY_NAMES,
  ],
  [
    'sessions.maxSubagentDepth',
    ({ sessions }) => sessions?.maxSubagentDepth !== undefined,
    'Logs do not distinguish between subagents.',
  ],
  ['priority', ({ priority }) => priority !== 'Normal', 'All agents were simulated with the same priority.'],
  [
    'anomaly',
    ({ anomaly }) => anomaly !== 'None',
    'Logs do not contain the prompts that loop detection requires. Try --runaway.',
  ],
];

/** Lists the rules that are not simulated, in policy order. */
export function unjudgedRules(policies: readonly Policy[], traffic: Traffic): UnjudgedRule[] {
  const parts = traffic === 'logged' ? [...ALWAYS_UNJUDGED, ...UNJUDGED_IN_LOGS] : ALWAYS_UNJUDGED;
  const lacking = traffic === 'logged' ? 'Logs do not contain' : 'Synthetic calls do not have';
  return policies.flatMap((policy) => {
    const unjudged = (rule: string, why: string): UnjudgedRule => ({
      policy: policyLabel(policy),
      rule,
      why,
    });
    const leftOut = (rule: string, lack: string | undefined): UnjudgedRule[] =>
      lack === undefined ? [] : [unjudged(rule, `${lacking} ${lack}, so this rule was skipped.`)];
    const restricted = traffic === 'logged' ? policy.restrictedCalls : [];
    const approvals = traffic === 'logged' ? (policy.requireApproval ?? []) : [];
    return [
      ...policy.limits.flatMap((limit) => leftOut(`limits[${limit.name}]`, missingAttributeOf(limit))),
      ...policy.limits
        .filter(({ onLimit }) => onLimit.kind === 'Ask')
        .map(({ name }) =>
          unjudged(
            `limits[${name}].onLimit`,
            'Budget approvals are not simulated: these calls count as denied.',
          ),
        ),
      ...restricted.flatMap(({ when }, at) => leftOut(`restrictedCalls[${at}]`, unloggedIn(when))),
      ...approvals.flatMap(({ when }, at) => leftOut(`requireApproval[${at}]`, unloggedIn(when))),
      ...parts.filter(([, isThere]) => isThere(policy)).map(([rule, , why]) => unjudged(rule, why)),
    ];
  });
}
