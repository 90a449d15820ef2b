// Recognizes commands that only print help, or only show what they would do.

import { startsWith } from './program-actions.ts';
import { PACKAGE_MANAGERS, PLAIN_PROGRAMS, SUBCOMMAND_PROGRAMS } from './program-kinds.ts';
import type { ProgramRun } from './shell-programs.ts';
import { wordsIn } from './tool-words.ts';

const HELP = /^(?:-h|--?help|--version)$/;
/** Options that take any text as their value, even `--help`. */
const TEXT_OPTION = /^(?:-[a-zA-Z]{0,8}[bcemot]|--(?:push-option|message|body|title|notes|subject|exclude))$/;

/**
 * The options that make a program only show what it would do. Another program may ignore such an option and act, as
 * Yarn 1 and most scripts do. So each program here has the option, or else rejects it.
 */
const PREVIEW_OPTIONS: ReadonlyMap<string, RegExp> = new Map(
  (
    [
      [
        `argocd borg bun cargo certbot dart deno docker docker-compose eksctl firebase flutter flux gcloud gh git gradle
          gradlew hatch jj jsr just npm pnpm podman poetry release-it s3cmd semantic-release supabase turbo uv wrangler`,
        /^--dry-run(?:=true)?$/,
      ],
      ['helm kubectl oc', /^--dry-run(?:=(?:true|client|server))?$/],
      ['make rclone restic', /^(?:-n|--dry-run)$/],
      ['aws', /^--(?:dry-?run|generate-cli-skeleton)$/],
      ['az', /^--(?:dry-?run|what-if)$/],
      ['ansible-playbook', /^(?:-C|--check|--syntax-check|--list-(?:hosts|tags|tasks))$/],
      ['pulumi', /^--preview-only$/],
      ['terraform tofu', /^-help$/],
    ] as const
  ).flatMap(([programs, option]) => wordsIn(programs).map((program) => [program, option] as const)),
);

/** A later option of this kind may turn the dry run off again. */
const DRY_RUN_SETTING = /^--(?:no-dry|dry-?run=|what-if=)/;
/** Some programs read the next word as the value of a flag. */
const OFF = /^(?:false|null|no|0)$/i;
/** These run any other subcommand as a script of the project. */
const SCRIPT_RUNNERS = ['bun', 'npm', 'pnpm'];

/** Whether the program prints its help, answers a question or does a dry run, instead of acting. */
export function isDryRun(run: ProgramRun): boolean {
  const { program, args, stdin } = run;
  if (args.length === 1 && stdin.length === 0 && HELP.test(args[0] ?? '')) return true;
  // These take a late option as an operand: on macOS, `rm a --help` deletes `a`.
  if (PLAIN_PROGRAMS.has(program) || program === 'redis-cli') return false;
  // A package manager does not pass its own options on to a script.
  if (PACKAGE_MANAGERS.has(program) && args.includes('run')) return false;
  const end = args.indexOf('--');
  const options = args.filter((_, at) => (end < 0 || at < end) && !TEXT_OPTION.test(args[at - 1] ?? ''));
  const asksForHelp =
    options.includes('--help') || (end < 0 && args.at(-1) === '-h' && options.at(-1) === '-h');
  return asksForHelp || isQuestion(run) || isPreview(run, options);
}

function isQuestion({ program, args }: ProgramRun): boolean {
  if (SUBCOMMAND_PROGRAMS.has(program) && args[0] === 'help') return true;
  if (program === 'aws')
    return args.length === 3 && args[2] === 'help' && !args.some((arg) => arg.startsWith('-'));
  return program === 'kubectl' && startsWith(args, /^auth can-i /);
}

function isPreview({ program, subcommand }: ProgramRun, options: readonly string[]): boolean {
  const preview = PREVIEW_OPTIONS.get(program);
  if (preview === undefined) return false;
  if (SCRIPT_RUNNERS.includes(program) && !/^(?:un)?publish$/.test(subcommand[0] ?? '')) return false;
  const at = options.findLastIndex((arg) => preview.test(arg) || DRY_RUN_SETTING.test(arg));
  return preview.test(options[at] ?? '') && !OFF.test(options[at + 1] ?? '');
}
