// Lists the tools that rules single out. Where Flyball cannot see which tools there are, it tries the rules on these.

import { isSpecificGlob } from '../policy/agent-tools.ts';
import type { PolicySet } from '../policy/plan.ts';
import type { Stop } from '../policy/stop-rule.ts';
import { actionsIn } from '../policy/tool-list.ts';
import { toolsNamedBy } from '../policy/when/when.ts';

/** A shell whose command is unknown may perform any action. */
const ANY_ACTION = 'bash';

/**
 * Returns one tool name for each glob and action of these rules, without the prefix of an MCP server. A glob matches its
 * own text, so it stands for all the names that it covers.
 */
export function namedToolsOf(
  { rules, tools }: Pick<PolicySet, 'rules' | 'tools'>,
  stops: readonly Stop[],
): string[] {
  const matches = [
    ...rules.map(({ match }) => match),
    ...tools.flatMap(({ restrictedCalls, requireApproval = [] }) => [...restrictedCalls, ...requireApproval]),
  ];
  const entries = [
    ...matches.flatMap(({ tools = [], when }) => [
      ...tools,
      ...(when === undefined ? [] : toolsNamedBy(when)),
    ]),
    ...tools.flatMap(({ restricted }) => restricted),
    ...stops.flatMap(({ target }) => target.tool ?? []),
  ];
  const names = entries
    .filter(isSpecificGlob)
    .map((entry) => (actionsIn([entry]).length > 0 ? ANY_ACTION : entry.replace(/^mcp__.+?__/, '')));
  if (tools.some(({ restrictedActions }) => restrictedActions.length > 0)) names.push(ANY_ACTION);
  return [...new Set(names)];
}
