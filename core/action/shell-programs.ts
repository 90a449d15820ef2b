// Finds the programs that a shell command runs, directly or through commands that it starts.

import { readShellLine, type ShellCommand } from './shell-line.ts';

/** Maximum nesting depth of wrapper commands, as in `sudo env sh -c`. */
const MAX_DEPTH = 8;

const SHELLS = ['sh', 'bash', 'zsh', 'dash', 'ksh', 'ash', 'fish', 'su', 'pwsh', 'powershell'];

/** Matches a keyword or variable assignment before the program name. */
const PRELUDE = /^(?:(?:[!{]|if|then|elif|else|while|until|do)$|\w+=)/;

/**
 * Wrapper programs that run the command following their options. Each entry lists the program's options that take a
 * value. Numeric arguments are always skipped.
 */
const STARTERS: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    bunx: [],
    busybox: [],
    command: [],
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
    'git submodule': /^foreach$/,
    npm: /^exec$/,
    pnpm: /^(exec|dlx)$/,
    poetry: /^run$/,
    uv: /^run$/,
    yarn: /^(exec|dlx)$/,
  }),
);

/** Programs that run their command several times. */
const REPEATERS = ['fd', 'find', 'foreach-object', 'git', 'parallel', 'watch', 'xargs'];
const LOOPS = ['for', 'select', 'until', 'while'];
const FUNCTION_HEAD = /\( ?\)\s{0,16}[{(]/;

/** One program in a command. It is undefined for a part that is nested too deeply to be parsed. */
export type ProgramRun =
  | {
      /** Its name in lower case, without a path. */
      readonly program: string;
      readonly args: readonly string[];
      /** Its here-documents and here-strings. */
      readonly inputs: readonly string[];
      /** Whether it may run more than once, as in a loop or a function. */
      readonly mayRepeat: boolean;
    }
  | undefined;

type Nesting = { readonly depth: number; readonly mayRepeat: boolean };

const TOP_LEVEL: Nesting = { depth: 0, mayRepeat: false };

/** Returns the programs of all commands in a line. A substitution comes before the command that contains it. */
export function programsOfLine(line: string, { depth, mayRepeat } = TOP_LEVEL): ProgramRun[] {
  const commands = readShellLine(line);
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
    return programsOfCommand(command, { depth, mayRepeat: mayRepeat || hasFunction || loops > 0 });
  });
}

/** The parser drops parentheses, so `f() { a; }` becomes the commands `f`, `{ a` and `}`. */
function definesFunction(line: string, commands: readonly ShellCommand[]): boolean {
  const hasHead = FUNCTION_HEAD.test(line);
  return commands.some(({ words }) => words[0] === 'function' || (hasHead && words.length === 1));
}

/** Returns the program of one command, followed by the programs that it starts. */
export function programsOfCommand(
  { words, inputs }: ShellCommand,
  { depth, mayRepeat } = TOP_LEVEL,
): ProgramRun[] {
  if (depth > MAX_DEPTH) return [undefined];
  const [path = '', ...args] = from(words, (word) => !PRELUDE.test(word));
  const program = programOf(path);
  if (isHelpRequest(program === 'git' ? args.slice(1) : args)) return [];
  const inner = { depth: depth + 1, mayRepeat: mayRepeat || REPEATERS.includes(program) };
  return [
    { program, args, inputs, mayRepeat },
    ...linesRunBy(program, args, inputs).flatMap((line) => programsOfLine(line, inner)),
    ...commandsRunBy(program, args, inputs).flatMap((command) => programsOfStarted(command, inner)),
  ];
}

/** Some programs take a command line as a single argument instead of a program name, as in `trap 'rm a' EXIT`. */
function programsOfStarted(command: ShellCommand, nesting: Nesting): ProgramRun[] {
  const [first = ''] = command.words;
  return [
    ...programsOfCommand(command, nesting),
    ...(first.includes(' ') ? programsOfLine(first, nesting) : []),
  ];
}

function isHelpRequest(args: readonly string[]): boolean {
  return args.length === 1 && ['-h', '--help', '--version'].includes(args[0] ?? '');
}

function programOf(path: string): string {
  const name = path.slice(path.lastIndexOf('/') + 1).toLowerCase();
  return name.replace(/\.exe$|@.*/s, '');
}

function linesRunBy(program: string, args: readonly string[], inputs: readonly string[]): readonly string[] {
  if (program === 'eval') return [args.join(' ')];
  if (!SHELLS.includes(program)) return [];
  const line = from(args, (arg) => /^-([a-z]{0,8}c[a-z]{0,4}|command)$/i.test(arg)).find(
    (arg) => !arg.startsWith('-'),
  );
  return line === undefined ? inputs : [line];
}

function commandsRunBy(program: string, args: readonly string[], inputs: string[]): ShellCommand[] {
  const opener = RUNNERS.get(program === 'git' && args.includes('submodule') ? 'git submodule' : program);
  if (opener !== undefined) return commandsBehind(opener, args);
  const valued = STARTERS.get(program);
  const isLookUp = program === 'command' && args[0]?.toLowerCase() === '-v';
  if (valued === undefined || isLookUp) return [];
  const words = from(args, (arg, at) => !/^[-\d]/.test(arg) && !valued.includes(args[at - 1] ?? ''));
  // The first argument of flock is its lock file.
  if (program === 'flock') return [{ words: words.slice(words[1] === '-c' ? 2 : 1), inputs }];
  return [{ words, inputs }];
}

function commandsBehind(opener: RegExp, args: readonly string[]): ShellCommand[] {
  const commands: string[][] = [];
  let words: string[] = [];
  for (const [at, arg] of args.entries()) {
    if (opener.test(arg)) {
      words = [];
      commands.push(words);
    } else if (arg === ';' || (arg === '+' && args[at - 1] === '{}')) words = [];
    else words.push(arg);
  }
  return commands.map((each) => ({ words: from(each, (word) => !word.startsWith('-')), inputs: [] }));
}

/** Returns the words starting at the first match, or an empty list if none matches. */
function from(words: readonly string[], isFirst: (word: string, at: number) => boolean): string[] {
  const first = words.findIndex(isFirst);
  return first < 0 ? [] : words.slice(first);
}
