// Words the warning about tool patterns that match nothing.

import { abbreviateList } from '../../../core/common/abbreviate-list.ts';
import { policyName } from '../../../core/denial/denial.ts';
import { toActionEntry } from '../../../core/policy/tool-list.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { fillLines } from '../../command/wrap.ts';
import { type Suggestion, suggestFor } from './suggestions.ts';
import type { ToolPattern } from './tool-patterns.ts';

const COLUMNS = 80;
const MAX_LISTED_TOOLS = 30;
const MAX_LINE = 4_096;

/** Tools through which an agent reaches others, which no request has to name. */
const LOADERS: readonly string[] = ['exec', 'tool_search', 'tool_call', 'tool_search_code'];

/**
 * Returns the lines of the warning, or '' if there are no `patterns`. `offered` are the names of the agent's tools.
 * `isFromFlag` tells whether a policy was generated from `--deny-tools`.
 */
export function describeUnmatched(
  patterns: readonly ToolPattern[],
  offered: readonly string[],
  isFromFlag: (policy: string) => boolean,
): string {
  if (patterns.length === 0) return '';
  const entries = patterns.map(({ policy, field, pattern }) => {
    const suggestion = suggestFor(pattern, offered);
    return {
      source: isFromFlag(policy) ? '--deny-tools' : `policy ${policyName(policy)}, ${field}`,
      pattern: `"${pattern}"`,
      hint: suggestion === undefined ? '' : `: did you mean ${toText(suggestion, isFromFlag(policy))}?`,
    };
  });
  const groups = [...Map.groupBy(entries, ({ source, hint }) => source + hint).values()];
  const lines = [
    ...groups.map((group) => {
      const { source = '', hint = '' } = group[0] ?? {};
      return `${source} ${group.map(({ pattern }) => pattern).join(', ')}${hint}`;
    }),
    ...(entries.every(({ hint }) => hint !== '') ? [] : [describeOffered(offered)]),
    ...(offered.some((name) => LOADERS.includes(name)) ? ['The agent may load more tools later.'] : []),
  ];
  const wrapped = lines.flatMap((line) =>
    fillLines(toPrintable(line, MAX_LINE).split(' '), COLUMNS, '  ', '    '),
  );
  return `flyball: warning: no tool that the agent has offered matches:\n${wrapped.join('\n')}\n`;
}

function toText(suggestion: Suggestion, isFlag: boolean): string {
  if (suggestion.kind === 'tools') return suggestion.tools.join(isFlag ? ',' : ', ');
  return toActionEntry(suggestion.action);
}

function describeOffered(offered: readonly string[]): string {
  return offered.length === 0
    ? 'The agent has offered no tools to its model.'
    : `Its tools are ${abbreviateList(offered, MAX_LISTED_TOOLS)}.`;
}
