// Finds the programs that a shell command runs, directly or through commands that it starts.

import { ParseAllowance } from './parse-allowance.ts';
import { SQL_CLIENTS } from './program-kinds.ts';
import { type FlowNode, junctionOf } from './shell-flow.ts';
import { type InputLanguage, ShellInput } from './shell-input.ts';
import type { ShellCommand } from './shell-line.ts';
import { commandWordsOf, from, PRELUDE, programOf, startedBy } from './started-commands.ts';
import { type Subcommand, subcommandOf } from './subcommand.ts';

/** Maximum nesting depth of wrapper commands, as in `sudo env sh -c`. */
const MAX_DEPTH = 8;

/** Programs that run their command several times. */
const REPEATERS = ['fd', 'find', 'foreach-object', 'git', 'parallel', 'watch', 'xargs'];
const LOOPS = ['for', 'select', 'until', 'while'];
const FUNCTION_HEAD = /\( ?\)\s{0,16}[{(]/;

/** One program in a command. */
export type ProgramRun = Subcommand & {
  /** Its name in lower case, without a path. */
  readonly program: string;
  readonly args: readonly string[];
  /** The arguments that do not belong to a command that it starts. */
  readonly ownArgs: readonly string[];
  /** The variable assignments before it, such as `A=1`. */
  readonly assignments: readonly string[];
  /** Its here-documents and here-strings, and for a program that reads SQL or a patch, all literal text that reaches it. */
  readonly stdin: readonly string[];
  /** The files that its output is redirected to. */
  readonly outputs: readonly string[];
  /** Those `outputs` that are replaced, not appended to. */
  readonly replaced: readonly string[];
  /** All its words, here-documents and redirected files, except those that a started command has. */
  readonly texts: readonly string[];
  /** Whether it reads from a pipe. */
  readonly isPiped: boolean;
  /** Whether another program gets its output or its arguments, as in a substitution. */
  readonly isCaptured: boolean;
  /** Whether the next command runs only if this one succeeds. */
  readonly isChained: boolean;
  /** Whether it may run more than once, as in a loop or a function. */
  readonly mayRepeat: boolean;
};

/** A program, or undefined for a part of a command that cannot be parsed. */
export type ParsedRun = ProgramRun | undefined;

type Nesting = Pick<ProgramRun, 'mayRepeat' | 'isPiped' | 'isCaptured'> & {
  readonly depth: number;
  readonly input: ShellInput;
  /** The input of the program that started these commands. */
  readonly outer: FlowNode;
  readonly allowance: ParseAllowance;
};

/**
 * Returns the programs of all commands in a line. A substitution comes before the command that contains it. Runs in
 * linear time: a part that would take longer counts as one that cannot be parsed, and `allowance` is then exceeded.
 */
export function programsOfLine(line: string, allowance = new ParseAllowance()): ParsedRun[] {
  return programsOfNestedLine(line, startTopLevel(line, allowance));
}

/** Like `programsOfLine`, for the words of a command that runs without a shell. */
export function programsOfWords(words: readonly string[], allowance: ParseAllowance): ParsedRun[] {
  return programsOfCommand(toCommand(words, []), startTopLevel(words.join(' '), allowance));
}

function startTopLevel(text: string, allowance: ParseAllowance): Nesting {
  allowance.grant(text, MAX_DEPTH + 1);
  return {
    depth: 0,
    mayRepeat: false,
    isPiped: false,
    isCaptured: false,
    input: new ShellInput(),
    outer: junctionOf([]),
    allowance,
  };
}

function toCommand(words: readonly string[], inputs: readonly string[]): ShellCommand {
  return { words, inputs, outputs: [], sources: [], feeders: [], isPiped: false };
}

function programsOfNestedLine(line: string, nesting: Nesting): ParsedRun[] {
  const commands = nesting.allowance.read(line);
  if (commands === undefined) return [undefined];
  const hasFunction = definesFunction(line, commands);
  let loops = 0;
  return commands.flatMap((command) => {
    const { words } = command;
    const [keyword = ''] = from(
      words,
      (word) => LOOPS.includes(word) || !(word === 'time' || PRELUDE.test(word)),
    );
    if (LOOPS.includes(keyword)) loops += 1;
    if (keyword === 'done') loops = Math.max(0, loops - 1);
    return programsOfCommand(command, {
      ...nesting,
      mayRepeat: nesting.mayRepeat || hasFunction || loops > 0,
    });
  });
}

/** The parser drops parentheses, so `f() { a; }` becomes the commands `f`, `{ a` and `}`. */
function definesFunction(line: string, commands: readonly ShellCommand[]): boolean {
  const hasHead = FUNCTION_HEAD.test(line);
  return commands.some(({ words }) => words[0] === 'function' || (hasHead && words.length === 1));
}

/** Returns the program of one command, followed by the programs that it starts. */
function programsOfCommand(command: ShellCommand, nesting: Nesting): ParsedRun[] {
  if (nesting.depth > MAX_DEPTH) return [undefined];
  const { words, inputs, outputs, sources } = command;
  const [path = '', ...args] = commandWordsOf(words);
  const program = programOf(path);
  const input = inputOf(command, nesting);
  const language = languageOf(program);
  const stdin = language === undefined ? inputs : nesting.input.read(input, language);
  const { commands, ownArgs, isGuess = false, ...started } = startedBy(program, args);
  const lines = [...started.lines, ...(started.runsInput ? nesting.input.read(input, 'shell') : [])];
  const passedOn = new Set([...lines, ...commands.flat(), ...(commands.length > 0 ? inputs : [])]);
  const run: ProgramRun = {
    program,
    args,
    ownArgs,
    ...subcommandOf(program, ownArgs),
    assignments: words
      .slice(0, words.length - from(words, (word) => !PRELUDE.test(word)).length)
      .filter((word) => /^\w+\+?=/.test(word)),
    stdin,
    outputs,
    replaced: command.replaced ?? [],
    texts: [...[...words, ...inputs].filter((text) => !passedOn.has(text)), ...outputs, ...sources],
    isPiped: nesting.isPiped || command.isPiped,
    isCaptured: nesting.isCaptured || command.isSubstituted === true,
    isChained: command.isChained === true,
    mayRepeat: nesting.mayRepeat,
  };
  const inner: Nesting = {
    depth: nesting.depth + 1,
    mayRepeat: run.mayRepeat || REPEATERS.includes(program),
    isPiped: run.isPiped,
    isCaptured: run.isCaptured || isGuess,
    input: nesting.input,
    // The first started command gets the here-documents as its own.
    outer: commands.length > 0 ? inputOf({ ...command, inputs: [] }, nesting) : input,
    allowance: nesting.allowance,
  };
  return [
    run,
    ...lines.flatMap((line) => programsOfNestedLine(line, inner)),
    ...commands.flatMap((each, at) => programsOfStarted(toCommand(each, at === 0 ? inputs : []), inner)),
  ];
}

/** Some programs take a command line as a single argument instead of a program name, as in `trap 'rm a' EXIT`. */
function programsOfStarted(command: ShellCommand, nesting: Nesting): ParsedRun[] {
  const [first = ''] = command.words;
  return [
    ...programsOfCommand(command, nesting),
    ...(first.includes(' ') ? programsOfNestedLine(first, nesting) : []),
  ];
}

/** The junction through which a command reads its here-documents, its pipe, and the input of the program that started it. */
function inputOf({ inputs, feeders }: FlowNode, { outer }: Nesting): FlowNode {
  return junctionOf([...feeders, outer], false, inputs);
}

function languageOf(program: string): InputLanguage | undefined {
  if (program === 'apply_patch') return 'patch';
  return SQL_CLIENTS.has(program) ? 'sql' : undefined;
}
