// Finds the shell commands in a tool call, and parses them once for everything that reads them.

import type { ActionParameter } from '../call/action-parameter.ts';
import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { type Arguments, type BoundParameter, bindParameters, textsOf } from './argument-values.ts';
import { ParseAllowance } from './parse-allowance.ts';
import { type ParsedRun, programsOfLine, programsOfWords } from './shell-programs.ts';
import { ARGUMENT_LIST, OTHER_LANGUAGE } from './tool-schema.ts';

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
  'call_aws',
];

const SHELL_TOOL = new RegExp(`^(?:${SHELL_TOOLS.join('|')})$`, 'i');

/** The parsed commands of one call. */
export type CallCommands = {
  /** The strings among the arguments that are commands, or words of a command. */
  readonly texts: ReadonlySet<string>;
  readonly runs: readonly ParsedRun[];
  /** Whether a part was skipped, because it would have taken more than linear time. */
  readonly isTooComplex: boolean;
};

/** Shell command lines, plus the argv of one additional command. */
type Commands = { readonly lines: readonly string[]; readonly words: readonly string[] };

const NONE: CallCommands = { texts: new Set(), runs: [], isTooComplex: false };

/** Cached, because the copies of a call share its arguments. */
const known = new WeakMap<
  Arguments,
  { tool: string; parameters: readonly ActionParameter[] | undefined; commands: CallCommands }
>();

/** Whether one of these names belongs to a tool that is known to run commands. */
export function isShellTool(names: readonly string[]): boolean {
  return names.some((name) => SHELL_TOOL.test(name) || isExec(name));
}

/** Whether the call's tool runs commands, according to its name or its schema. */
export function runsCommands({ toolNames, actionParameters = [] }: Call): boolean {
  return (
    isShellTool(toolNames) || actionParameters.some(({ kind }) => kind === 'command' || kind === 'commands')
  );
}

/** Returns the commands of a call, whether its tool is recognized by name or by schema. */
export function commandsOfCall(call: Call): CallCommands {
  const { tool, toolNames, actionParameters: parameters, args } = call;
  if (args === undefined || args === UNREADABLE_ARGS) return NONE;
  if (parameters === undefined && !isShellTool(toolNames)) return NONE;
  const last = known.get(args);
  if (last?.tool === tool && last.parameters === parameters) return last.commands;
  const commands = parse(
    commandsByName(toolNames, args),
    bindParameters(parameters ?? [], args).map(commandsOfParameter),
  );
  known.set(args, { tool, parameters, commands });
  return commands;
}

/** Whether a command of the call cannot be parsed, so that the call counts as every action. */
export function hasUnparsedCommand(call: Call): boolean {
  return commandsOfCall(call).runs.includes(undefined);
}

function parse(byName: Commands, bySchema: readonly Commands[]): CallCommands {
  // A tool's name and its schema usually point to the same argument.
  const named = new Set([...byName.lines, byName.words.join('\0')]);
  const all = [
    byName,
    ...bySchema.map(({ lines, words }) => ({
      lines: lines.filter((line) => !named.has(line)),
      words: named.has(words.join('\0')) ? [] : words,
    })),
  ];
  const texts = all.flatMap(({ lines, words }) => [...lines, ...words]);
  const isTooLong = texts.reduce((sum, text) => sum + text.length + 1, 0) > MAX_SHELL_LENGTH;
  const allowance = new ParseAllowance();
  const runs = isTooLong ? [undefined] : all.flatMap((each) => runsOf(each, allowance));
  return { texts: new Set(texts), runs, isTooComplex: allowance.isExceeded };
}

function runsOf({ lines, words }: Commands, allowance: ParseAllowance): ParsedRun[] {
  // A `command` beside `args` is either the name of a program, or a line of its own.
  const isProgramName = (line: string): boolean => line === words[0] && /^[\w./-]*$/.test(line);
  return [
    ...lines.filter((line) => !isProgramName(line)).flatMap((line) => programsOfLine(line, allowance)),
    ...(words.length > 0 ? programsOfWords(words, allowance) : []),
  ];
}

function isExec(name: string): boolean {
  return name.toLowerCase() === 'exec';
}

/** A list in `command`, `cmd` or `args` is the argv of one command. A list in `commands` contains command lines. */
function commandsByName(names: readonly string[], given: Arguments): Commands {
  // `exec` is OpenClaw's shell tool. Codex also has an `exec` tool, but its `input` is JavaScript.
  const ofExec: Arguments = names.some(isExec) ? { command: given.command } : {};
  const { command, cmd, cli_command, args, commands, script, input, chars } = names.some((name) =>
    SHELL_TOOL.test(name),
  )
    ? given
    : ofExec;
  return {
    lines: textsOf([command, cmd, script, input, chars].concat(commands, cli_command)),
    words: textsOf([command, cmd].find(Array.isArray) ?? (Array.isArray(args) ? [command, ...args] : [])),
  };
}

function commandsOfParameter({ kind, name, language, holder }: BoundParameter): Commands {
  const value = holder[name];
  if (kind === 'commands') return { lines: textsOf([value].flat()), words: [] };
  if (kind !== 'command' || isOtherLanguage(holder, language)) return { lines: [], words: [] };
  if (Array.isArray(value)) return { lines: [], words: textsOf(value) };
  const rest = valuesOf(holder, ARGUMENT_LIST).find(Array.isArray);
  return { lines: textsOf([value]), words: rest === undefined ? [] : textsOf([value].concat(rest)) };
}

/**
 * True if the call selects a language other than shell. Such code must not be parsed as a command: Python's `del x`,
 * for example, deletes no file. The language parameter must be declared in the schema, because the tool ignores
 * undeclared parameters.
 */
function isOtherLanguage(holder: Arguments, parameter: string | undefined): boolean {
  const language = parameter && holder[parameter];
  return typeof language === 'string' && OTHER_LANGUAGE.test(language);
}

function valuesOf(holder: Arguments, pattern: RegExp): unknown[] {
  return Object.keys(holder).flatMap((name) => (pattern.test(name) ? [holder[name]] : []));
}
