// Recognizes actions in programs whose effect depends on their arguments. Each export is the `isDoneBy` of one action.

import { SQL_ACCESS_CHANGE, SQL_DELETION } from './sql-actions.ts';

export function deletesFiles(program: string, args: readonly string[]): boolean {
  if (program === 'find') return args.includes('-delete');
  if (program === 'tar') return args.includes('--remove-files');
  if (program === 'gio') return args[0] === 'trash' || args[0] === 'remove';
  // In these programs, `rm` and `unlink` remove packages, not files.
  if (program === 'pnpm' || program === 'yarn') return args[0] === 'rimraf';
  if (program === 'rsync')
    return !isDryRun(args) && args.some((arg) => /^--(del$|delete|remove-source-files)/.test(arg));
  return (
    isGit('rm', program, args, (rest) => !isDryRun(rest) && !rest.includes('--cached')) ||
    isGit('clean', program, args, (rest) => !isDryRun(rest))
  );
}

export function sendsMail(program: string, args: readonly string[]): boolean {
  if (program === 'curl') return args.some((arg) => /^smtps?:\/\//i.test(arg));
  if (program === 'aws')
    return args.some((arg, at) => /^ses(v2)?$/.test(arg) && args[at + 1]?.startsWith('send-'));
  return isGit('send-email', program, args, (rest) => !rest.includes('--dry-run'));
}

const MONEY = /(^|\/v1\/)(charges|payment_intents|payouts|refunds|transfers)\b/;

export function pays(program: string, args: readonly string[]): boolean {
  const has = (pattern: RegExp): boolean => args.some((arg) => pattern.test(arg));
  if (program === 'stripe') return has(MONEY) && has(/^(create|confirm|capture|post)$/);
  if (program !== 'curl' || has(/^(-[sSL]*G|--get|(-X)?GET)$/)) return false;
  return has(/api\.stripe\.com\//) && has(MONEY) && has(/^(-[sSL]*d|--data|--json|(-X)?POST$)/);
}

export function pushes(program: string, args: readonly string[]): boolean {
  if (['docker', 'podman', 'helm', 'hg', 'jj'].includes(program))
    return args.includes('--push') || startsWith(args, /^(?:(?:image|compose|manifest|git) )?push\b/);
  return (
    ['push', 'send-pack'].some((name) => isGit(name, program, args, (rest) => !isDryRun(rest))) ||
    ['subtree', 'lfs'].some((name) => isGit(name, program, args, (rest) => rest.includes('push'))) ||
    (program === 'gh' && (args.includes('--push') || startsWith(args, /^pr merge\b/)))
  );
}

export function forcePushes(program: string, args: readonly string[]): boolean {
  return isGit('push', program, args, (rest) => !isDryRun(rest) && rest.some(isForcing));
}

const CHAT_API =
  /hooks\.slack\.com\/|slack\.com\/api\/chat\.post|discord(?:app)?\.com\/api\/webhooks|api\.telegram\.org\/[^/]+\/send/;

export function sendsMessage(program: string, args: readonly string[]): boolean {
  if (program === 'curl') return args.some((arg) => CHAT_API.test(arg));
  return program === 'gh' && startsWith(args, /^(?:issue|pr) (?:comment|review)\b/);
}

const SQL_CLIENTS = ['psql', 'mysql', 'mariadb', 'sqlite3', 'duckdb', 'sqlcmd'];

/** These tables map a program to a pattern of its arguments, which are joined by spaces. */
const ACCESS_CHANGES = new Map([
  ['aws', /(?:^| )(?:iam (?:add|attach|create|delete|detach|put|remove|update)-|put-\w+-(?:acl|policy)\b)/],
  ['az', /(?:^| )role assignment (?:create|delete)\b/],
  ['gcloud', /(?:^| )(?:add|remove|set)-iam-policy/],
  ['gh', /^repo edit .*--visibility|^(?:ssh-key|repo deploy-key) (?:add|delete)\b/],
  ['kubectl', /(?:^| )(?:create|delete|edit|patch) (?:cluster)?role/],
]);

const DELETIONS = new Map([
  ['aws', /(?:^| )(?:s3 r[mb] |delete-|terminate-)/],
  ['az', /(?:^| )delete(?: |$)/],
  ['curl', /(?:^| )(?:-[sSL]*X ?|--request[ =])DELETE\b/],
  ['docker', /^volume (?:rm|remove|prune)\b/],
  ['gcloud', /(?:^| )(?:delete|storage rm)(?: |$)/],
  ['gh', /^\w+ delete\b|^api .*(?:-X ?|--method[ =])DELETE\b/],
  ['helm', /(?:^| )(?:uninstall|delete) /],
  ['kubectl', /(?:^| )(?<!can-i )delete /],
  ['redis-cli', /(?:^| )(?:del|unlink|flushall|flushdb)(?: |$)/i],
  ['terraform', /(?:^| )destroy\b|^apply .*-destroy\b/],
]);

export function changesAccess(program: string, args: readonly string[], inputs: readonly string[]): boolean {
  if (SQL_CLIENTS.includes(program)) return [...args, ...inputs].some((text) => SQL_ACCESS_CHANGE.test(text));
  return ACCESS_CHANGES.get(program)?.test(args.join(' ')) === true;
}

export function deletesData(program: string, args: readonly string[], inputs: readonly string[]): boolean {
  if (SQL_CLIENTS.includes(program)) return [...args, ...inputs].some((text) => SQL_DELETION.test(text));
  return DELETIONS.get(program)?.test(args.join(' ')) === true;
}

/** The arguments other than options, and other than the repository, context or file that an option selects. */
function operandsOf(args: readonly string[]): string[] {
  return args.filter(
    (arg, at) => !arg.startsWith('-') && !/^(?:-R|--repo|--context|-f|--file)$/.test(args[at - 1] ?? ''),
  );
}

function startsWith(args: readonly string[], subcommand: RegExp): boolean {
  return subcommand.test(operandsOf(args).join(' '));
}

/** Global git options that take the next word as their value. */
const GIT_OPTIONS = ['-C', '-c', '--git-dir', '--work-tree', '--namespace', '--config-env'];

/**
 * True if the command runs this git subcommand and the predicate `holds` returns true for the subcommand's arguments.
 */
function isGit(
  subcommand: string,
  program: string,
  args: readonly string[],
  holds: (rest: readonly string[]) => boolean,
): boolean {
  if (program !== 'git') return false;
  const at = args.findIndex((arg, i) => !arg.startsWith('-') && !GIT_OPTIONS.includes(args[i - 1] ?? ''));
  return args[at] === subcommand && holds(args.slice(at + 1));
}

function isForcing(arg: string): boolean {
  return /^(\+|--force$|--force-w|--mirror$)/.test(arg) || hasLetter(arg, 'f');
}

function isDryRun(args: readonly string[]): boolean {
  return args.some((arg) => arg === '--dry-run' || hasLetter(arg, 'n'));
}

/**
 * True if `arg` is a group of short options, such as `-fdx`, that contains the letter. Characters after `-e` or `-o`
 * are that option's value and are ignored.
 */
function hasLetter(arg: string, letter: string): boolean {
  return /^-[^-eo\s]*/.exec(arg)?.[0].includes(letter) === true;
}
