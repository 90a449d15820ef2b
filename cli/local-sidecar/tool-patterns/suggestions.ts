// Guesses what a person meant by a tool pattern that matches none of the agent's tools.

import { ACTION_SETS, ACTIONS, type ToolAction } from '../../../core/action/actions.ts';
import { SHELL_TOOLS } from '../../../core/action/call-commands.ts';
import { actionsOfName } from '../../../core/action/name-actions.ts';
import { matchesTool } from '../../../core/policy/agent-tools.ts';
import { didYouMean } from '../../../core/policy/did-you-mean.ts';

export type Suggestion =
  | { readonly kind: 'tools'; readonly tools: readonly string[] }
  | { readonly kind: 'action'; readonly action: ToolAction };

const MAX_SUGGESTED = 3;

/** A shorter word occurs in too many unrelated names. */
const MIN_PART_LENGTH = 4;

/** Words for an action, other than the names of its tools and programs. */
const ACTION_WORDS: Readonly<Record<ToolAction, RegExp>> = {
  DeleteFiles: /^(?:delete|remove)$/,
  SendMail: /^[eg]?mail$/,
  MakePayments: /^(?:pay|payments?|stripe)$/,
  ForcePush: /^(?:git)?(?:force|pushforce)$/,
  Push: /^push$/,
  SendMessage: /^(?:messages?|sms|slack)$/,
  ChangeAccess: /^(?:access|permissions?)$/,
  DeleteData: /^(?:drop|truncate)$/,
  Publish: /^(?:release|deployments?)$/,
};

/** The names that different agents have for the same tool. A person may also write one of the `words`. */
const SYNONYMS: readonly { readonly tools: readonly string[]; readonly words?: readonly string[] }[] = [
  { tools: SHELL_TOOLS, words: ['exec', 'sh', 'zsh', 'cmd', 'command', 'run', 'execute'] },
  // This is OpenClaw's shell. In Codex it wraps every tool, so it is suggested only if there is no other shell.
  { tools: ['exec'], words: [...SHELL_TOOLS, 'sh'] },
  {
    tools: ['write', 'edit', 'write_file', 'edit_file', 'replace', 'apply_patch', 'patch'],
    words: ['multi_edit'],
  },
  { tools: ['read', 'read_file'] },
  { tools: ['web_fetch', 'web_search', 'google_web_search', 'web__run'], words: ['curl', 'browser'] },
];

/** Returns the most likely meaning of `pattern`, given the names of the agent's tools, or undefined if there is none. */
export function suggestFor(pattern: string, offered: readonly string[]): Suggestion | undefined {
  // Without tools, even an action has no effect.
  if (offered.length === 0) return undefined;
  const word = fold(pattern).replaceAll(/[*?]/g, '');
  const where = (isMeant: (folded: string) => boolean): Suggestion | undefined => {
    const tools = offered.filter((name) => isMeant(fold(name))).slice(0, MAX_SUGGESTED);
    return tools.length === 0 ? undefined : { kind: 'tools', tools };
  };
  const nearest = didYouMean(word, offered.map(fold));
  return (
    where((name) => matchesTool([fold(pattern)], [name])) ??
    findAction(word) ??
    synonymsOf(word)
      .map((names) => where((name) => names.includes(name)))
      .find(Boolean) ??
    where((name) => name === nearest) ??
    where((name) => word.length >= MIN_PART_LENGTH && name.includes(word))
  );
}

function findAction(word: string): Suggestion | undefined {
  const isMeant = (action: ToolAction): boolean =>
    ACTION_WORDS[action].test(word) ||
    actionsOfName(word).includes(action) ||
    ACTION_SETS[action].programs.map(fold).includes(word);
  const action = ACTIONS.find(isMeant) ?? ACTIONS.find((each) => didYouMean(word, [each], 1));
  return action && { kind: 'action', action };
}

/** Returns the folded tool names of each group that has the word. */
function synonymsOf(word: string): string[][] {
  const groups = SYNONYMS.filter(({ tools, words = [] }) => [...tools, ...words].map(fold).includes(word));
  return groups.map(({ tools }) => tools.map(fold));
}

/** Makes `deleteFile`, `delete-file` and `delete_file` equal. */
function fold(name: string): string {
  return name.toLowerCase().replaceAll(/[-_.]/g, '');
}
