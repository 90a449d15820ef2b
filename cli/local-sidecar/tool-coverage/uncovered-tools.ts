// Decides whether a tool may write although no rule is about it.

import type { ToolAction } from '../../../core/action/actions.ts';
import { agentToolKindOf } from '../../../core/action/agent-tool-kinds.ts';
import { canPerform, type KnownTool } from '../../../core/action/call-actions.ts';
import { mayWrite } from '../../../core/action/name-actions.ts';
import { isSpecificGlob, matchesTool } from '../../../core/policy/agent-tools.ts';
import { agentToolsOf, type Policy } from '../../../core/policy/policy.ts';

/**
 * Whether the tool is not known to only read, cannot perform one of `actions`, and is named by no rule. A rule for all
 * tools counts only if it has no condition, because it may otherwise allow every call.
 */
export function isUncovered(
  tool: KnownTool,
  policies: readonly Policy[],
  actions: readonly ToolAction[],
): boolean {
  const [name = ''] = tool.toolNames;
  const kind = agentToolKindOf({ kind: 'Tool', tool: name, toolNames: tool.toolNames });
  const writes = kind === undefined ? mayWrite(name) : kind === 'edit';
  if (!writes && !tool.isDestructive) return false;
  return !canPerform(tool, actions) && !policies.some((policy) => coversByName(policy, tool.toolNames));
}

function coversByName(policy: Policy, names: readonly string[]): boolean {
  const { restrictedTools, restrictedCalls, requireApproval = [], allowedTools, limits } = policy;
  const governsAll = agentToolsOf(policy) === 'All';
  const rules: readonly {
    readonly tools?: readonly string[] | undefined;
    readonly when?: string | undefined;
  }[] = [
    { tools: restrictedTools },
    ...restrictedCalls,
    ...requireApproval,
    ...limits.map(({ match }) => match),
  ];
  const globs = rules.flatMap(({ tools = [], when }) =>
    governsAll && when === undefined ? tools : tools.filter(isSpecificGlob),
  );
  return (
    matchesTool(globs, names) ||
    (governsAll && allowedTools !== undefined && !matchesTool(allowedTools, names))
  );
}
