// Lists the globs by which a policy names tools that an agent may offer to its model.

import { policyLabel } from '../../../core/denial/denial.ts';
import { countsAgentTools, isSpecificGlob } from '../../../core/policy/agent-tools.ts';
import { agentToolsOf, type Policy } from '../../../core/policy/policy.ts';
import { actionsIn } from '../../../core/policy/tool-list.ts';

/** An entry of `unmatchedToolPatterns` in the JSON summary. */
export type ToolPattern = {
  readonly policy: string;
  /** The field of the policy's `spec`, such as `restrictedCalls[1].tools`. */
  readonly field: string;
  readonly pattern: string;
};

/** Omits actions, globs of only wildcards, and rules that apply only at tool servers. */
export function toolPatternsOf(policy: Policy): ToolPattern[] {
  const { restrictedTools, allowedTools, restrictedCalls, requireApproval = [], limits } = policy;
  const agentTools = agentToolsOf(policy);
  const inField = (field: string, globs: readonly string[] = []): ToolPattern[] =>
    globs
      .filter((glob) => isSpecificGlob(glob) && actionsIn([glob]).length === 0)
      .map((pattern) => ({ policy: policyLabel(policy), field, pattern }));
  return [
    ...inField('restrictedTools', restrictedTools),
    ...(agentTools === 'All' ? inField('allowedTools', allowedTools) : []),
    ...restrictedCalls.flatMap(({ tools }, at) => inField(`restrictedCalls[${at}].tools`, tools)),
    ...requireApproval.flatMap(({ tools }, at) => inField(`requireApproval[${at}].tools`, tools)),
    ...limits.flatMap((limit, at) =>
      countsAgentTools(limit, agentTools) && limit.match.upstreams === undefined
        ? inField(`limits[${at}].match.tools`, limit.match.tools)
        : [],
    ),
  ];
}
