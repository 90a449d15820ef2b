// Finds the actions that a shell command performs, directly or through commands that it starts. A command that cannot
// be parsed counts as all actions.

import { ACTION_SETS, ACTIONS, type ToolAction, withBroaderActions } from './actions.ts';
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

/** Returns the actions performed by all commands in a line. The result may contain duplicates. */
export function actionsOfLine(line: string, depth = 0): readonly ToolAction[] {
  return readShellLine(line)?.flatMap((command) => actionsOfCommand(command, depth)) ?? ACTIONS;
}

/** Returns the actions performed by one command. The result may contain duplicates. */
export function actionsOfCommand({ words, inputs }: ShellCommand, depth = 0): readonly ToolAction[] {
  if (depth > MAX_DEPTH) return ACTIONS;
  const [path = '', ...args] = from(words, (word) => !PRELUDE.test(word));
  const program = programOf(path);
  if (program === 'apply_patch') return [...args, ...inputs].flatMap(actionsOfPatch);
  if (isHelpRequest(program === 'git' ? args.slice(1) : args)) return [];
  const isDone = (action: ToolAction): boolean =>
    ACTION_SETS[action].programs.includes(program) || ACTION_SETS[action].isDoneBy(program, args, inputs);
  return [
    ...withBroaderActions(ACTIONS.filter(isDone)),
    ...linesRunBy(program, args, inputs).flatMap((line) => actionsOfLine(line, depth + 1)),
    ...commandsRunBy(program, args, inputs).flatMap((command) => actionsOfStarted(command, depth + 1)),
  ];
}

/** Some programs take a command line as a single argument instead of a program name, as in `trap 'rm a' EXIT`. */
function actionsOfStarted(command: ShellCommand, depth: number): readonly ToolAction[] {
  const [first = ''] = command.words;
  return [...actionsOfCommand(command, depth), ...(first.includes(' ') ? actionsOfLine(first, depth) : [])];
}

/** The actions of a patch in the format of `apply_patch`, or of a unified diff. */
export function actionsOfPatch(patch: string): readonly ToolAction[] {
  return /^[ \t]*\*\*\* Delete File:|^--- .*\r?\n\+\+\+ \/dev\/null/m.test(patch) ? ['DeleteFiles'] : [];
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
