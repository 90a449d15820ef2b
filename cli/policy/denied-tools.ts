// Parses the value of `--deny-tools`, for `flyball run` and `flyball init`.

import { ACTION_SETS, ACTIONS, type RestrictedAction } from '../../core/action/actions.ts';
import { actionsOfLine } from '../../core/action/shell-actions.ts';
import { didYouMean } from '../../core/policy/did-you-mean.ts';
import type { DraftRule } from './policy-draft.ts';

/** Marks an entry as an action. Without it, `SendMail` is the name of a tool. */
export const ACTION_PREFIX = 'action:';

/** A permission rule of Claude Code, such as `Bash(rm:*)` or `Bash(git push *)`. */
const CLAUDE_RULE = /(?<![^\s,])([\w*-]+)\(([^)]*)\)/;

const CALL_RULES_PAGE = 'docs/guides/tools-and-approvals.md#deny-or-limit-a-tool';

/** Returns one rule for each entry. Entries are separated by commas or spaces. Globs are not validated. */
export function parseDeniedTools(
  text: string,
):
  | { readonly kind: 'valid'; readonly rules: DraftRule[] }
  | { readonly kind: 'invalid'; readonly problem: string } {
  const [rule, tool = '', specifier = ''] = CLAUDE_RULE.exec(text) ?? [];
  if (rule !== undefined) return { kind: 'invalid', problem: describeClaudeRule(rule, tool, specifier) };
  const rules = new Map<string, DraftRule>();
  for (const entry of text.split(/[\s,]+/).filter((each) => each !== '')) {
    if (!entry.toLowerCase().startsWith(ACTION_PREFIX)) {
      rules.set(entry, { list: 'restrictedTools', entry, comments: [] });
      continue;
    }
    const name = entry.slice(ACTION_PREFIX.length);
    const action = ACTIONS.find((each) => each.toLowerCase() === name.toLowerCase());
    if (action === undefined) return { kind: 'invalid', problem: describeUnknownAction(name) };
    rules.set(ACTION_PREFIX + action, { list: 'restrictedActions', entry: action, comments: [] });
  }
  return { kind: 'valid', rules: [...rules.values()] };
}

function describeUnknownAction(name: string): string {
  const nearest = didYouMean(name, ACTIONS);
  const fix = nearest ? `did you mean ${ACTION_PREFIX}${nearest}?` : `must be one of ${ACTIONS.join(', ')}`;
  return `unknown action "${name}": ${fix}`;
}

function describeClaudeRule(rule: string, tool: string, specifier: string): string {
  // The trailing wildcard stands for any arguments.
  const action: RestrictedAction | undefined = actionsOfLine(specifier.replace(/[: ]?\*$/, ''))[0];
  const byArguments =
    action === undefined
      ? `restrictedCalls in a policy to deny it by its arguments: ${CALL_RULES_PAGE}`
      : `${ACTION_PREFIX}${action} to deny ${ACTION_SETS[action].what}`;
  return `"${rule}" is Claude Code's permission syntax, which Flyball does not support. Use ${tool} to deny the whole tool, or ${byArguments}`;
}
