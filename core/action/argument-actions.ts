// Finds the actions of tools whose effect depends on their arguments, such as shells and patches.

import type { Call } from '../call/call.ts';
import { ACTIONS, type ToolAction } from './actions.ts';
import { actionsOfOperation } from './name-actions.ts';
import { ANY_ACTIONS, actionsOfCommand, actionsOfLine, actionsOfPatch } from './shell-actions.ts';
import { SQL_ACCESS_CHANGE, SQL_DELETION } from './sql-actions.ts';

type Arguments = NonNullable<Call['args']>;

/** Extracts actions from the arguments of matching tools. */
type ArgumentReader = {
  /** Matches the names of the tools. */
  readonly tools: RegExp;
  /** The actions that these tools can perform. */
  readonly actions: readonly ToolAction[];
  actionsOf(args: Arguments): readonly ToolAction[];
};

/** Maximum total command length that is parsed per call. A longer call is assumed to perform every action. */
export const MAX_SHELL_LENGTH = 131_072;

/** Tools that run commands. */
export const SHELL_TOOLS = [
  ...[
    'bash',
    'powershell',
    'monitor',
    'shell',
    'local_shell',
    'shell_command',
    'exec_command',
    'write_stdin',
  ],
  ...['run_shell_command', 'run_shell', 'run_command', 'run_terminal_cmd', 'run_in_terminal', 'terminal'],
  ...['execute_command', 'execute_bash', 'start_process', 'run_terminal_command', 'developer__shell'],
  'run_commands',
];

const ARGUMENT_READERS: readonly ArgumentReader[] = [
  {
    tools: new RegExp(`^(?:${SHELL_TOOLS.join('|')})$`, 'i'),
    actions: ACTIONS,
    actionsOf: once(actionsOfShell),
  },
  // `exec` is OpenClaw's shell tool. Codex also has an `exec` tool, but its `input` is JavaScript, so only `command` is
  // parsed.
  { tools: /^exec$/i, actions: ACTIONS, actionsOf: once(({ command }) => actionsOfShell({ command })) },
  {
    tools: /^apply_patch$/i,
    actions: ['DeleteFiles'],
    actionsOf: ({ type, input, patch, patchText }) =>
      type === 'delete_file' ? ['DeleteFiles'] : textsOf([input, patch, patchText]).flatMap(actionsOfPatch),
  },
  {
    tools: /(?:^|_)git_push$/i,
    actions: ['ForcePush'],
    actionsOf: (args) => (args.force || args.forceWithLease || args.force_with_lease ? ['ForcePush'] : []),
  },
  {
    tools:
      /(?:^|[-_])(?:(?:execute|exec|run|write|db|mysql|postgres|sql|sqlite)[-_]?(?:sql|query)|sql|apply_migration)$|^query$/i,
    actions: ['ChangeAccess', 'DeleteData'],
    actionsOf: ({ sql, query, statement }) => actionsOfSql(textsOf([sql, query, statement]).join(';')),
  },
  // OpenClaw's programs call this tool, but its requests do not have the schema.
  {
    tools: /^message$/i,
    actions: ['SendMessage', 'ChangeAccess', 'DeleteData'],
    actionsOf: ({ action }) => textsOf([action]).flatMap((each) => actionsOfOperation(each, 'message')),
  },
];

/** The readers for the arguments of the tool with these names. */
export function readersOf(names: readonly string[]): ArgumentReader[] {
  return ARGUMENT_READERS.filter(({ tools }) => names.some((name) => tools.test(name)));
}

function actionsOfSql(sql: string): ToolAction[] {
  return [
    ...(SQL_ACCESS_CHANGE.test(sql) ? ['ChangeAccess' as const] : []),
    ...(SQL_DELETION.test(sql) ? ['DeleteData' as const] : []),
  ];
}

/** A list in `command`, `cmd` or `args` is the argv of one command. A list in `commands` contains command lines. */
function actionsOfShell({
  command,
  cmd,
  args,
  commands,
  script,
  input,
  chars,
}: Arguments): readonly ToolAction[] {
  const lines = textsOf([command, cmd, script, input, chars].concat(commands));
  const words = textsOf(
    [command, cmd].find(Array.isArray) ?? (Array.isArray(args) ? [command, ...args] : []),
  );
  return actionsOfCommands([{ lines, words }]);
}

/** Shell command lines, plus the argv of one additional command. */
export type Commands = { readonly lines: readonly string[]; readonly words: string[] };

/** Returns the actions performed by all commands in one call. An action that may repeat is listed more than once. */
export function actionsOfCommands(all: readonly Commands[]): readonly ToolAction[] {
  const texts = all.flatMap(({ lines, words }) => [...lines, ...words]);
  if (texts.reduce((sum, text) => sum + text.length + 1, 0) > MAX_SHELL_LENGTH) return ANY_ACTIONS;
  return all.flatMap(({ lines, words }) => {
    const ofLines = lines.flatMap(actionsOfLine);
    const ofWords = words.length > 0 ? actionsOfCommand({ words, inputs: [] }) : [];
    // A `command` beside `args` is read in both ways, but runs once.
    return [...ofLines, ...ofWords.filter((action) => !ofLines.includes(action))];
  });
}

export function textsOf(values: readonly unknown[]): string[] {
  return values.filter((value) => typeof value === 'string');
}

/**
 * Caches the result for each arguments object, because the copies of a call share it.
 */
function once(actionsOf: ArgumentReader['actionsOf']): ArgumentReader['actionsOf'] {
  const known = new WeakMap<Arguments, readonly ToolAction[]>();
  return (args) => known.getOrInsertComputed(args, actionsOf);
}
