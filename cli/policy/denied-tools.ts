// Parses the value of `--deny-tools`, for `flyball run` and `flyball init`.

import { ACTION_SETS, type ToolAction } from '../../core/action/actions.ts';
import { actionsOfRuns } from '../../core/action/shell-actions.ts';
import { programsOfLine } from '../../core/action/shell-programs.ts';
import { actionsIn, findUnknownAction, toActionEntry } from '../../core/policy/tool-list.ts';
import type { DraftRule } from './policy-draft.ts';

/** A permission rule of Claude Code, such as `Bash(rm:*)` or `Bash(git push *)`. */
const CLAUDE_RULE = /(?<![^\s,])([\w*-]+)\(([^)]*)\)/;

const CALL_RULES_PAGE = 'docs/guides/deny-tools.md#check-arguments-and-limit-how-often-a-tool-runs';

/** Returns one rule for each entry. Entries are separated by commas or spaces. Globs are not validated. */
export function parseDeniedTools(
  text: string,
):
  | { readonly kind: 'valid'; readonly rules: DraftRule[] }
  | { readonly kind: 'invalid'; readonly problem: string } {
  const [rule, tool = '', specifier = ''] = CLAUDE_RULE.exec(text) ?? [];
  if (rule !== undefined) return { kind: 'invalid', problem: describeClaudeRule(rule, tool, specifier) };
  const written = text.split(/[\s,]+/).filter((each) => each !== '');
  const problem = written.map(findUnknownAction).find(Boolean);
  if (problem !== undefined) return { kind: 'invalid', problem };
  const entries = new Set(written.map((entry) => actionsIn([entry]).map(toActionEntry)[0] ?? entry));
  return {
    kind: 'valid',
    rules: [...entries].map((entry) => ({ list: 'restrictedTools', entry, comments: [] })),
  };
}

function describeClaudeRule(rule: string, tool: string, specifier: string): string {
  // The trailing wildcard stands for any arguments.
  const runs = programsOfLine(specifier.replace(/[: ]?\*$/, '')).filter((run) => run !== undefined);
  const action: ToolAction | undefined = actionsOfRuns(runs)[0];
  const byArguments =
    action === undefined
      ? `restrictedCalls in a policy to deny it by its arguments: ${CALL_RULES_PAGE}`
      : `${toActionEntry(action)} to deny ${ACTION_SETS[action].what}`;
  return `"${rule}" is Claude Code's permission syntax, which Flyball does not support. Use ${tool} to deny the whole tool, or ${byArguments}`;
}
