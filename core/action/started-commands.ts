// Finds the commands that a program starts, such as `git push` in `sudo git push` or in `sh -c 'git push'`.

import { ACTION_SETS, ACTIONS } from './actions.ts';
import { PLAIN_PROGRAMS, SHELLS, SQL_CLIENTS, SUBCOMMAND_PROGRAMS } from './program-kinds.ts';
import { mayBeOptionValue, precedesNames } from './subcommand.ts';
import { wordsIn } from './tool-words.ts';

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
    gtimeout: ['-s', '--signal'],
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
    timeout: ['-s', '--signal'],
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

/** What a program starts. */
export type Started = {
  /** The command lines that it passes to a shell. */
  readonly lines: readonly string[];
  /** The words of each command that it runs directly. */
  readonly commands: readonly (readonly string[])[];
  /** The arguments that are meant for the program itself. */
  readonly ownArgs: readonly string[];
  /** True if the program is not known to be a wrapper, so it may use these arguments in some other way. */
  readonly isGuess?: true;
};

/** Returns what a program starts with these arguments. `stdin` has the texts that it is known to read. */
export function startedBy(program: string, args: readonly string[], stdin: readonly string[]): Started {
  if (program === 'eval') return { lines: [args.join(' ')], commands: [], ownArgs: [] };
  if (SHELLS.has(program)) return startedByShell(args, stdin);
  const commands = commandsRunBy(program, args);
  if (commands.length > 0) return { lines: [], commands, ownArgs: [] };
  if (PLAIN_PROGRAMS.has(program)) return { lines: [], commands: [], ownArgs: args };
  return { ...guessStarted(program, args), isGuess: true };
}

/** Returns the name of a program in lower case, without its folder or version. */
export function programOf(path: string): string {
  const name = path.slice(path.lastIndexOf('/') + 1).toLowerCase();
  return name.replace(/\.exe$|@.*/s, '');
}

function startedByShell(args: readonly string[], stdin: readonly string[]): Started {
  const line = from(args, (arg) => /^-([a-z]{0,8}c[a-z]{0,4}|command)$/i.test(arg)).find(
    (arg) => !arg.startsWith('-'),
  );
  return line === undefined
    ? { lines: stdin, commands: [], ownArgs: args }
    : { lines: [line], commands: [], ownArgs: [] };
}

function commandsRunBy(program: string, args: readonly string[]): string[][] {
  const gitRunner = program === 'git' ? args.find((arg) => RUNNERS.has(`git ${arg}`)) : undefined;
  const opener = RUNNERS.get(gitRunner === undefined ? program : `git ${gitRunner}`);
  if (opener !== undefined) return commandsBehind(opener, args);
  const valued = STARTERS.get(program);
  const isLookUp = program === 'command' && args[0]?.toLowerCase() === '-v';
  if (valued === undefined || isLookUp) return [];
  const words = from(args, (arg, at) => !/^[-\d]/.test(arg) && !valued.includes(args[at - 1] ?? ''));
  // The first argument of flock is its lock file.
  return [program === 'flock' ? words.slice(words[1] === '-c' ? 2 : 1) : words];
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
