// Finds the programs that a shell command runs, directly or through commands that it starts.

import { ParseAllowance } from './parse-allowance.ts';
import type { ShellCommand } from './shell-line.ts';
import { from, programOf, startedBy } from './started-commands.ts';
import { subcommandOf } from './subcommand.ts';

/** Maximum nesting depth of wrapper commands, as in `sudo env sh -c`. */
const MAX_DEPTH = 8;

/** Matches a keyword or variable assignment before the program name. */
const PRELUDE = /^(?:(?:[!{]|if|then|elif|else|while|until|do)$|\w+\+?=)/;

/** Programs that run their command several times. */
const REPEATERS = ['fd', 'find', 'foreach-object', 'git', 'parallel', 'watch', 'xargs'];
const LOOPS = ['for', 'select', 'until', 'while'];
const FUNCTION_HEAD = /\( ?\)\s{0,16}[{(]/;

/** One program in a command. */
export type ProgramRun = {
  /** Its name in lower case, without a path. */
  readonly program: string;
  readonly args: readonly string[];
  /** The arguments that do not belong to a command that it starts. */
  readonly ownArgs: readonly string[];
  /** The words of its subcommand. See `subcommandOf`. */
  readonly subcommand: readonly string[];
  /** The variable assignments before it, such as `A=1`. */
  readonly assignments: readonly string[];
  /** Its here-documents and here-strings, and the literal text that is piped into it. */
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
  const command = { words, inputs: [], outputs: [], sources: [] };
  return programsOfCommand(command, startTopLevel(words.join(' '), allowance));
}

function startTopLevel(text: string, allowance: ParseAllowance): Nesting {
  allowance.grant(text, MAX_DEPTH + 1);
  return { depth: 0, mayRepeat: false, isPiped: false, isCaptured: false, allowance };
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
  const { words, inputs, outputs, sources, pipedFrom } = command;
  const [path = '', ...args] = from(words, (word) => !PRELUDE.test(word));
  const program = programOf(path);
  // Any number of commands without words can follow one pipe, and they run no program that could read it.
  const stdin = words.length === 0 ? inputs : [...inputs, ...printedBy(pipedFrom)];
  const { lines, commands, ownArgs, isGuess = false } = startedBy(program, args, stdin);
  const passedOn = new Set([...lines, ...commands.flat(), ...(commands.length > 0 ? inputs : [])]);
  const run: ProgramRun = {
    program,
    args,
    ownArgs,
    subcommand: subcommandOf(program, ownArgs),
    assignments: words.slice(0, words.length - args.length).filter((word) => /^\w+\+?=/.test(word)),
    stdin,
    outputs,
    replaced: command.replaced ?? [],
    texts: [...[...words, ...inputs].filter((text) => !passedOn.has(text)), ...outputs, ...sources],
    isPiped: nesting.isPiped || pipedFrom !== undefined,
    isCaptured: nesting.isCaptured || command.isSubstituted === true,
    isChained: command.isChained === true,
    mayRepeat: nesting.mayRepeat,
  };
  const inner: Nesting = {
    depth: nesting.depth + 1,
    mayRepeat: run.mayRepeat || REPEATERS.includes(program),
    isPiped: run.isPiped,
    isCaptured: run.isCaptured || isGuess,
    allowance: nesting.allowance,
  };
  // Only one command gets the input, so that the work stays linear.
  const toCommand = (started: readonly string[], at: number): ShellCommand => ({
    words: started,
    inputs: at === 0 ? stdin : [],
    outputs: [],
    sources: [],
  });
  return [
    run,
    ...lines.flatMap((line) => programsOfNestedLine(line, inner)),
    ...commands.map(toCommand).flatMap((started) => programsOfStarted(started, inner)),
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

/** Returns the text that a command prints, as far as the command itself shows it. */
function printedBy(command: ShellCommand | undefined): readonly string[] {
  const [program, ...args] = from(command?.words ?? [], (word) => !PRELUDE.test(word));
  if (program === 'cat') return command?.inputs ?? [];
  if (program !== 'echo' && program !== 'printf') return [];
  const text = from(args, (arg) => !/^(?:-[neE]+|%s(?:\\n)?)$/.test(arg)).join(' ');
  return [text.replaceAll('\\n', '\n')];
}
