// Recognizes actions in programs whose effect depends on their arguments. Each export is the `isDoneBy` of one action.

import { FORGE_CLIENTS, postsToNamedRepository, writesThroughApi } from './forge-actions.ts';
import { PLAIN_PROGRAMS, SQL_CLIENTS } from './program-kinds.ts';
import { SQL_ACCESS_CHANGE, SQL_DELETION } from './sql-actions.ts';

/** The fields of a `ProgramRun` that decide its actions. */
export type ProgramInput = { readonly program: string } & Readonly<
  Record<'args' | 'ownArgs' | 'assignments' | 'subcommand' | 'stdin', readonly string[]>
>;

export function deletesFiles({ program, args }: ProgramInput): boolean {
  if (program === 'find') return args.includes('-delete');
  if (program === 'tar') return args.includes('--remove-files');
  if (program === 'gio') return args[0] === 'trash' || args[0] === 'remove';
  // In these programs, `rm` and `unlink` remove packages, not files.
  if (program === 'pnpm' || program === 'yarn') return args[0] === 'rimraf';
  if (program === 'rsync')
    return !isPreview(args) && args.some((arg) => /^--(del$|delete|remove-source-files)/.test(arg));
  return (
    isGit('rm', program, args, (rest) => !isPreview(rest) && !rest.includes('--cached')) ||
    isGit('clean', program, args, (rest) => !isPreview(rest))
  );
}

export function sendsMail({ program, args }: ProgramInput): boolean {
  if (program === 'curl') return args.some((arg) => /^smtps?:\/\//i.test(arg));
  if (program === 'aws')
    return args.some((arg, at) => /^ses(v2)?$/.test(arg) && args[at + 1]?.startsWith('send-'));
  return isGit('send-email', program, args, () => true);
}

const MONEY = /(^|\/v1\/)(charges|payment_intents|payouts|refunds|transfers)\b/;

export function pays({ program, args }: ProgramInput): boolean {
  const has = (pattern: RegExp): boolean => args.some((arg) => pattern.test(arg));
  if (program === 'stripe') return has(MONEY) && has(/^(create|confirm|capture|post)$/);
  if (program !== 'curl' || has(/^(-[sSL]*G|--get|(-X)?GET)$/)) return false;
  return has(/api\.stripe\.com\//) && has(MONEY) && has(/^(-[sSL]*d|--data|--json|(-X)?POST$)/);
}

export function pushes({ program, args, subcommand }: ProgramInput): boolean {
  if (['docker', 'podman', 'helm', 'hg', 'jj'].includes(program))
    return (
      args.some((arg) => /^--push(?:=true)?$|,push=true\b/.test(arg)) ||
      (subcommand.includes('push') && !subcommand.some((word) => word === 'run' || word === 'exec'))
    );
  if (program === 'svn') return subcommand[0] === 'commit' || subcommand[0] === 'ci';
  if (program === 'gh' && args[0] === 'api')
    return writesThroughApi(args, /\/(?:merges?$|contents\/|git\/refs)/);
  return (
    ['push', 'send-pack'].some((name) => isGit(name, program, args, (rest) => !isPreview(rest))) ||
    ['subtree', 'lfs'].some((name) => isGit(name, program, args, (rest) => rest.includes('push'))) ||
    (program === 'gh' && (args.includes('--push') || startsWith(args, /^(?:pr merge|repo sync \S)/)))
  );
}

export function forcePushes({ program, args }: ProgramInput): boolean {
  return isGit('push', program, args, (rest) => !isPreview(rest) && rest.some(isForcing));
}

const CLUSTER_CHANGE =
  /^(?:(?:create|edit) (?!\w*role)|(?:annotate|autoscale|cordon|drain|expose|label|patch|replace|run|set|taint|uncordon)\b)/;

export function publishes({ program, args, assignments, subcommand }: ProgramInput): boolean {
  if (program === 'helm')
    return (
      !subcommand.includes('plugin') && subcommand.some((word) => word === 'install' || word === 'upgrade')
    );
  // Without a subcommand, these deploy or release the current folder.
  if (['goreleaser', 'surge', 'vercel'].includes(program)) return subcommand.length === 0;
  if (program === 'rclone') return startsWith(args, /^(?:bisync|copy|copyto|move|moveto|sync) \S+ [\w-]+:/);
  if (program === 'kubectl' || program === 'oc') return startsWith(args, CLUSTER_CHANGE);
  if (!FORGE_CLIENTS.includes(program)) return copiesToBucket(args, subcommand);
  return (
    (args[0] === 'api' &&
      writesThroughApi(args, /(?:^|\/)(?:gists|snippets|releases|deployments|dispatches)$/)) ||
    postsToNamedRepository({ args, assignments, operands: operandsOf(args).join(' ') })
  );
}

function copiesToBucket(args: readonly string[], subcommand: readonly string[]): boolean {
  const isCopy = subcommand.some((word) => /^(?:cp|mv|copy|r?sync)$/.test(word));
  return (
    isCopy &&
    args
      .slice(1)
      .some((arg, at) => /^(?:s3|gs):\/\//.test(arg) && !/^(?:cp|mv|copy|r?sync|-.*)$/.test(args[at] ?? ''))
  );
}

const CHAT_API =
  /hooks\.slack\.com\/|slack\.com\/api\/chat\.post|discord(?:app)?\.com\/api\/webhooks|api\.telegram\.org\/[^/]+\/send/;

export function sendsMessage({ program, args }: ProgramInput): boolean {
  if (program === 'curl') return args.some((arg) => CHAT_API.test(arg));
  if (!FORGE_CLIENTS.includes(program)) return false;
  if (args[0] === 'api') return writesThroughApi(args, /\/(?:comments|notes|replies|reviews)$/);
  return startsWith(args, /^(?:issue|pr|mr) (?:comment|note|review)\b/);
}

/** These tables map a program to a pattern of its arguments, which are joined by spaces. */
const ACCESS_CHANGES = new Map([
  ['aws', /(?:^| )(?:iam (?:add|attach|create|delete|detach|put|remove|update)-|put-\w+-(?:acl|policy)\b)/],
  ['az', /(?:^| )role assignment (?:create|delete)\b/],
  ['gcloud', /(?:^| )(?:add|remove|set)-iam-policy/],
  ['gh', /^repo edit .*--visibility|^(?:ssh-key|repo deploy-key) (?:add|delete)\b/],
  ['kubectl', /(?:^| )(?:create|delete|edit|patch) (?:cluster)?role/],
]);

const MONGO_DELETION = /\.(?:drop(?:Database)?|delete(?:One|Many)|remove)\(/;
const DISK_ERASER = /^(?:mkfs(?:\.\w+)?|mke2fs|blkdiscard)$/;
/** Matches what precedes a statement in the client of any database. */
const BEFORE_SQL = /^(?:-[eq]|--(?:command|execute|query|query-string|sql)|query|sql)$/;

const DELETIONS = new Map([
  ['aws', /(?:^| )(?:s3 r[mb] |delete-|terminate-)/],
  ['az', /(?:^| )delete(?: |$)/],
  ['curl', /(?:^| )(?:-[a-zA-Z]{0,8}X ?|--request[ =])DELETE\b/],
  ['dd', /(?:^| )of=\/dev\/(?:disk|hd|mapper|mmcblk|nvme|rdisk|sd|vd|xvd)/],
  ['gcloud', /(?:^| )(?:delete|storage rm)(?: |$)/],
  ['gh', /^api .*(?:-X ?|--method[ =])DELETE\b/],
  ['helm', /(?:^| )(?:uninstall|delete) /],
  ['kubectl', /(?:^| )delete /],
  ['mongo', MONGO_DELETION],
  ['mongosh', MONGO_DELETION],
  ['redis-cli', /(?:^| )(?:del|unlink|flushall|flushdb)(?: |$)/i],
  ['terraform', /(?:^| )destroy\b/],
]);

export function changesAccess({ program, args, stdin }: ProgramInput): boolean {
  if (SQL_CLIENTS.has(program)) return [...args, ...stdin].some((text) => SQL_ACCESS_CHANGE.test(text));
  if (program === 'gh' && args[0] === 'api')
    return writesThroughApi(args, /\/(?:collaborators|keys|memberships)\b/);
  return ACCESS_CHANGES.get(program)?.test(args.join(' ')) === true;
}

export function deletesData({ program, args, ownArgs, stdin }: ProgramInput): boolean {
  if (SQL_CLIENTS.has(program)) return [...args, ...stdin].some((text) => SQL_DELETION.test(text));
  if (program === 'git')
    return isGit('push', program, args, (rest) => !isPreview(rest) && rest.some(deletesRef));
  const isStatement = (arg: string, at: number): boolean =>
    BEFORE_SQL.test(ownArgs[at - 1] ?? '') && SQL_DELETION.test(arg);
  return (
    DISK_ERASER.test(program) ||
    DELETIONS.get(program)?.test(args.join(' ')) === true ||
    (!PLAIN_PROGRAMS.has(program) && ownArgs.some(isStatement))
  );
}

/** The arguments other than options, and other than the repository, context or file that an option selects. */
function operandsOf(args: readonly string[]): string[] {
  return args.filter(
    (arg, at) =>
      !arg.startsWith('-') && !/^(?:-R|--repo|--context|-n|--namespace|-f|--file)$/.test(args[at - 1] ?? ''),
  );
}

/** Whether the operands, joined by spaces, match the pattern of a subcommand. */
export function startsWith(args: readonly string[], subcommand: RegExp): boolean {
  return subcommand.test(operandsOf(args).join(' '));
}

/** Global git options that take the next word as their value. */
const GIT_OPTIONS = ['-C', '-c', '--git-dir', '--work-tree', '--namespace', '--config-env', '--attr-source'];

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

function deletesRef(arg: string): boolean {
  return /^(?:\+?:.|--delete$|--prune$)/.test(arg) || hasLetter(arg, 'd');
}

/** Whether git or rsync only shows what it would do. */
function isPreview(args: readonly string[]): boolean {
  const options = args.filter((_, at) => !/^(?:-[eo]|--push-option)$/.test(args[at - 1] ?? ''));
  return !args.includes('--no-dry-run') && options.some((arg) => arg === '--dry-run' || hasLetter(arg, 'n'));
}

/**
 * True if `arg` is a group of short options, such as `-fdx`, that contains the letter. Characters after `-e` or `-o`
 * are that option's value and are ignored.
 */
function hasLetter(arg: string, letter: string): boolean {
  return /^-[^-eo\s]*/.exec(arg)?.[0].includes(letter) === true;
}
