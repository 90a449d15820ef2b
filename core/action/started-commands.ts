// Finds the commands that a program starts, such as `git push` in `sudo git push` or in `sh -c 'git push'`.

import { ACTION_SETS, ACTIONS } from './actions.ts';
import { PLAIN_PROGRAMS, SHELLS, SQL_CLIENTS, SUBCOMMAND_PROGRAMS } from './program-kinds.ts';
import { mayBeOptionValue, precedesNames } from './subcommand.ts';
import { wordsIn } from './tool-words.ts';

/** Matches a keyword or variable assignment before the program name. */
export const PRELUDE = /^(?:(?:[!{]|if|then|elif|else|while|until|do)$|\w+\+?=)/;

const TIMEOUT_OPTIONS = ['-k', '-s', '--kill-after', '--signal'];

/**
 * Wrapper programs that run the command following their options. Each entry lists the program's options that take a
 * value. Numeric arguments are always skipped.
 */
const STARTERS: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    builtin: [],
    bunx: [],
    busybox: [],
    command: [],
    coproc: [],
    doas: ['-u'],
    env: ['-u', '-C'],
    exec: ['-a'],
    flock: [],
    gtimeout: TIMEOUT_OPTIONS,
    ionice: [],
    nice: [],
    nohup: [],
    npx: ['-p'],
    parallel: [],
    setsid: [],
    shx: [],
    stdbuf: ['-i', '-o', '-e'],
    sudo: ['-u', '-g', '-D', '--user', '--group'],
    taskset: [],
    time: ['-f', '-o'],
    timeout: TIMEOUT_OPTIONS,
    trap: [],
    watch: [],
    xargs: ['-I', '-d', '-a', '-E', '-n', '-P'],
  }),
);

/** Programs that run another command. That command starts after the first word that matches the program's pattern. */
const RUNNERS: ReadonlyMap<string, RegExp> = new Map(
  Object.entries({
    bundle: /^exec$/,
    fd: /^(-x|-X|--exec|--exec-batch)$/,
    find: /^-(exec|ok)(dir)?$/,
    'foreach-object': /^\{$/,
    function: /^\{$/,
    'git bisect': /^run$/,
    'git rebase': /^(-x|--exec)$/,
    'git submodule': /^foreach$/,
    npm: /^exec$/,
    pnpm: /^(exec|dlx)$/,
    poetry: /^run$/,
    uv: /^run$/,
    yarn: /^(exec|dlx)$/,
  }),
);

/** The programs that are recognized among the arguments of any other. Names that are also common subcommands are not. */
const KNOWN_COMMANDS = new Set([
  ...ACTIONS.flatMap((action) => ACTION_SETS[action].programs),
  ...SHELLS,
  ...SQL_CLIENTS,
  ...SUBCOMMAND_PROGRAMS,
  ...wordsIn('curl echo find grep printf rg rsync scp ssh stripe sudo wget xargs'),
]).difference(new Set(wordsIn('mail del rd trash unlink bundle snap')));

/** The words after which a program with subcommands runs a command. */
const RUN_WORD = /^(?:--|exec|run|ssh)$/;
const LINE_OPTION = /^(?:-[a-z]{0,4}c|--(?:command|cmd|exec|run))$/;
/** Matches a command line that is only a variable, a substitution, or the placeholder of `xargs`. */
const COMPUTED_LINE = /^(?:\$[\w{}]*|\{\})$/;
/** A path with a glob or a variable may turn out to be the standard input. */
const SCRIPT_FILE = /^(?!.*(?:\/(?:stdin|fd\/)|[?*[$]))[^-].*[./]/;
const SSH_VALUE_OPTION = /^-[a-zA-Z]{0,8}[BbcDEeFIiJLlmOoPpQRSWw]$/;

/** What a program starts. */
export type Started = {
  /** The command lines that it passes to a shell. */
  readonly lines: readonly string[];
  /** The words of each command that it runs directly. */
  readonly commands: readonly (readonly string[])[];
  /** The arguments that are meant for the program itself. */
  readonly ownArgs: readonly string[];
  /** Whether it may also run the text that it gets from a pipe, a here-document or a substitution. */
  readonly runsInput?: boolean;
  /** True if the program is not known to be a wrapper, so it may use these arguments in some other way. */
  readonly isGuess?: true;
};

/** Returns what a program starts with these arguments. */
export function startedBy(program: string, args: readonly string[]): Started {
  if (program === 'eval') return startedByLine(args.join(' '));
  if (SHELLS.has(program)) return startedByShell(program, args);
  const commands = commandsRunBy(program, args);
  if (commands.length > 0) return { lines: [], commands, ownArgs: [] };
  if (PLAIN_PROGRAMS.has(program)) return { lines: [], commands: [], ownArgs: args };
  return { ...guessStarted(program, args), runsInput: opensShell(program, args), isGuess: true };
}

/** Returns the words of a command from its program on. A variable in that place stands for its default, if it has one. */
export function commandWordsOf(words: readonly string[]): string[] {
  const command = from(words, (word) => !PRELUDE.test(word));
  const fallback = /^\$\{\w+:?[-=]([^}]+)\}$/.exec(command[0] ?? '')?.[1];
  return fallback === undefined ? command : [...wordsIn(fallback), ...command.slice(1)];
}

/** Returns the name of a program in lower case, without its folder or version. */
export function programOf(path: string): string {
  const name = path.slice(path.lastIndexOf('/') + 1).toLowerCase();
  return name.replace(/\.exe$|@.*/s, '');
}

function startedByLine(line: string): Started {
  return { lines: [line], commands: [], ownArgs: [], runsInput: COMPUTED_LINE.test(line) };
}

function startedByShell(program: string, args: readonly string[]): Started {
  const line = from(args, (arg) => /^-([a-z]{0,8}c[a-z]{0,4}|command)$/i.test(arg)).find(
    (arg) => !arg.startsWith('-'),
  );
  if (line !== undefined) return startedByLine(line);
  const runsScript = program !== 'su' && SCRIPT_FILE.test(args[0] ?? '');
  return { lines: [], commands: [], ownArgs: args, runsInput: !runsScript };
}

/** Whether a program that is not a shell hands its input to one. */
function opensShell(program: string, args: readonly string[]): boolean {
  if (program === 'source' || program === '.') return args[0] === '$' || args[0] === '/dev/stdin';
  const isOperand = (arg: string, at: number): boolean =>
    !arg.startsWith('-') && !SSH_VALUE_OPTION.test(args[at - 1] ?? '');
  return program === 'ssh' && args.filter(isOperand).length === 1;
}

function commandsRunBy(program: string, args: readonly string[]): string[][] {
  const gitRunner = program === 'git' ? args.find((arg) => RUNNERS.has(`git ${arg}`)) : undefined;
  const opener = RUNNERS.get(gitRunner === undefined ? program : `git ${gitRunner}`);
  if (opener !== undefined) return commandsBehind(opener, args);
  const valued = STARTERS.get(program);
  const isLookUp = program === 'command' && args[0]?.toLowerCase() === '-v';
  if (valued === undefined || isLookUp) return [];
  const isOperand = (arg: string, at: number): boolean =>
    !arg.startsWith('-') && !valued.includes(args[at - 1] ?? '');
  // The first operand of timeout is its duration, and that of flock is its lock file.
  if (valued === TIMEOUT_OPTIONS) return [from(args, isOperand).slice(1)];
  const words = from(args, (arg, at) => isOperand(arg, at) && !/^\d/.test(arg));
  if (program === 'flock') return [words.slice(words[1] === '-c' ? 2 : 1)];
  // Without a command, `sudo -i` starts a shell.
  return [program === 'sudo' && words.length === 0 ? ['sh'] : words];
}

function commandsBehind(opener: RegExp, args: readonly string[]): string[][] {
  const commands: string[][] = [];
  let words: string[] = [];
  for (const [at, arg] of args.entries()) {
    if (opener.test(arg)) {
      words = [];
      commands.push(words);
    } else if (arg === ';' || (arg === '+' && args[at - 1] === '{}')) words = [];
    else words.push(arg);
  }
  return commands.map((each) => from(each, (word) => !word.startsWith('-')));
}

/** Any other program may run its arguments, from the first known command on. */
function guessStarted(program: string, args: readonly string[]): Started {
  const { start, end } = runnableRange(program, args);
  const isRunnable = (at: number): boolean => at >= start && at < end;
  const first = args.findIndex((arg, at) => isRunnable(at) && !/\s/.test(arg) && isKnownCommand(arg));
  // The command's name may also be a subcommand, as in `tool volume rm a`.
  const ownArgs = first < 0 ? args : args.slice(0, first + 1);
  const lines = ownArgs.filter((arg, at) => {
    const [word = '', next] = arg.trim().split(/\s+/, 2);
    const isText = mayBeOptionValue(args, at) && !LINE_OPTION.test(args[at - 1] ?? '');
    if (!isRunnable(at) || next === undefined || isText) return false;
    return program === 'ssh' || word === 'cd' || isKnownCommand(word);
  });
  return { lines, commands: first < 0 ? [] : [args.slice(first)], ownArgs };
}

function isKnownCommand(path: string): boolean {
  return KNOWN_COMMANDS.has(programOf(path));
}

/** The positions at which a command may start. The words after a verb such as `create` are only names and text. */
function runnableRange(program: string, args: readonly string[]): { start: number; end: number } {
  const runWord = program === 'git' ? -1 : args.findIndex((arg) => RUN_WORD.test(arg));
  const verb = args.findIndex((arg, at) => precedesNames(arg) && !mayBeOptionValue(args, at));
  const isRunning = program === 'ssh' || verb < 0 || (runWord >= 0 && runWord < verb);
  const end = isRunning ? args.length : verb;
  if (!SUBCOMMAND_PROGRAMS.has(program)) return { start: 0, end };
  return { start: runWord < 0 ? end : runWord + 1, end };
}

/** Returns the words starting at the first match, or an empty list if none matches. */
export function from(words: readonly string[], isFirst: (word: string, at: number) => boolean): string[] {
  const first = words.findIndex(isFirst);
  return first < 0 ? [] : words.slice(first);
}
