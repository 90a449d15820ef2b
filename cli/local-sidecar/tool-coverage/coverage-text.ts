// Describes which tools each action covers, for `flyball run` and `flyball doctor`.

import { abbreviateList } from '../../../core/common/abbreviate-list.ts';
import { toActionEntry } from '../../../core/policy/tool-list.ts';
import { fillLines } from '../../command/wrap.ts';
import { type CoveredTools, MAX_TRACKED_TOOLS, type ToolCoverage } from './coverage-tracker.ts';

const COLUMNS = 80;
const UNCOVERED = 'may write, and that no rule covers by name or action';

/** Returns a message that names the uncovered tools, or '' if there are none. */
export function describeUncovered({ uncoveredTools: tools }: ToolCoverage, maxListed: number): string {
  return tools.length === 0
    ? ''
    : `flyball: tools that ${UNCOVERED}: ${abbreviateList(tools, maxListed)} (see flyball doctor)\n`;
}

/** Returns indented lines, with at most `maxListed` names in each list. Actions with the same tools share a line. */
export function describeToolCoverage(
  { actions, uncoveredTools, removedProviderTools: removed, truncated }: ToolCoverage,
  maxListed = MAX_TRACKED_TOOLS,
): string {
  const lines = [...Map.groupBy(actions, (covered) => describeTools(covered, maxListed))].map(
    ([tools, group]) => `${group.map(({ action }) => toActionEntry(action)).join(', ')}: ${tools}`,
  );
  if (uncoveredTools.length > 0)
    lines.push(`Tools that ${UNCOVERED}: ${abbreviateList(uncoveredTools, maxListed)}`);
  if (removed.length > 0)
    lines.push(`Provider-run tools that a rule removed from requests: ${abbreviateList(removed, maxListed)}`);
  if (truncated)
    lines.push(`This list is based on the first ${MAX_TRACKED_TOOLS} tools. Rules apply to all tools.`);
  return lines.map((line) => `${fillLines(line.split(' '), COLUMNS, '  ', '    ').join('\n')}\n`).join('');
}

function describeTools({ always, byArguments }: CoveredTools, maxListed: number): string {
  const describe = (calls: string, tools: readonly string[]): string[] =>
    tools.length === 0 ? [] : [`${calls} of ${abbreviateList(tools, maxListed)}`];
  const parts = [...describe('all calls', always), ...describe('some calls', byArguments)];
  return parts.join('; ') || "none of the agent's tools";
}
