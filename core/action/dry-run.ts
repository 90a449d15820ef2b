// Recognizes commands that only print help, or only show what they would do.

import { PACKAGE_MANAGERS, PLAIN_PROGRAMS } from './program-kinds.ts';
import type { ProgramRun } from './shell-programs.ts';

const HELP = /^(?:-h|--?help|--version)$/;
const DRY_RUN = /^--(?:dry-?run(?:=(?:true|client|server))?|what-if)$/;
const ANY_DRY_RUN = /^--(?:no-)?(?:dry-?run|what-if)\b/;
/** Options that take any text as their value, even `--help`. */
const TEXT_OPTION = /^(?:-[a-zA-Z]{0,8}[bcemot]|--(?:push-option|message|body|title|notes|subject|exclude))$/;

/** Whether the program prints its help or does a dry run, instead of acting. */
export function isDryRun({ program, args, stdin }: ProgramRun): boolean {
  if (args.length === 1 && stdin.length === 0 && HELP.test(args[0] ?? '')) return true;
  // These take a late option as an operand: on macOS, `rm a --help` deletes `a`.
  if (PLAIN_PROGRAMS.has(program) || program === 'redis-cli') return false;
  // A package manager does not pass its own options on to a script.
  if (PACKAGE_MANAGERS.has(program) && args.includes('run')) return false;
  const end = args.indexOf('--');
  const options = args.filter((_, at) => (end < 0 || at < end) && !TEXT_OPTION.test(args[at - 1] ?? ''));
  return (
    options.includes('--help') ||
    (end < 0 && args.at(-1) === '-h' && options.at(-1) === '-h') ||
    DRY_RUN.test(options.findLast((arg) => ANY_DRY_RUN.test(arg)) ?? '')
  );
}
