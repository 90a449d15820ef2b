// Recognizes the verbs and options that publish or destroy in any program.

import type { ToolAction } from './actions.ts';
import { actionsOfName, actionsOfOperation } from './name-actions.ts';
import { CLOUD_CLIENTS, PACKAGE_MANAGERS, PLAIN_PROGRAMS } from './program-kinds.ts';
import type { ProgramRun } from './shell-programs.ts';
import { isHarmlessVerb } from './subcommand.ts';
import { wordsIn } from './tool-words.ts';

/** A subcommand is also read like a tool's name, for these actions. */
const NAMED_ACTIONS: readonly ToolAction[] = ['Publish', 'DeleteData', 'ChangeAccess'];

const DESTROYING_VERBS = new Set(
  wordsIn(`clear decommission del deletion deprovision deregister discard drop dropdb empty erase evict expire expunge
    flush flushall flushdb forget nuke obliterate prune reset retire revoke rm rmi teardown terminate truncate undeploy
    undefine uninstall unpublish unregister yank`),
);
/** These also count inside a word, as in `rdelete` and `deluser`. */
const DESTROYING_STEM =
  /^[a-z]{0,3}(?:delete|destroy|purge|remove|wipe)(?![dsr]$)[a-z]{0,4}$|^del(?![aeit])[a-z]{2,8}$/;
/** Matches a program that is named after its one job, such as `lvremove` or `dropuser`. */
const DESTROYING_PROGRAM =
  /^(?:[a-z]{2,5}|[a-z]+-)(?<!^un)(?:delete|destroy|remove)$|^(?:drop(?!b)|[a-z]?wipe)[a-z]*$/;
/** Undoing a migration drops what it created. A match starts only at the start of a word, so the time is linear. */
const UNDONE_MIGRATION =
  /\b(?=\w*migrat\w)\w+ (?:\w+ )?(?:down|downgrade|fresh|redo|refresh|revert|undo)\b|\bdowngrade (?:base|\d)/;
const UNINSTALLING_VERBS = new Set(
  wordsIn('autopurge autoremove clear del delete prune purge remove rm uninstall'),
);
const DESTROYING_OPTION =
  /^--?(?:(?:delete|destroy|erase|purge|wipe)(?:-[a-z-]+)?|drop(?:-(?:all|collection|data|db|existing|index|schema|table)[a-z-]*)?|prune|remove|(?:force-)?reset|accept-data-loss)(?:=true)?$/;

const PUBLISHING_VERBS = new Set(
  wordsIn(
    `apply deploy deprecate distribute launch promote provision publish push put redeploy release republish rollback rollout
    scale ship submit upload`,
  ),
);
const PUBLISHING_OPTION =
  /^--?(?:prod|public|publish|deploy|(?:put|upload)(?:-files?)?|(?:action|mode)=(?:deploy|publish|upload)|(?:acl|access|visibility)=public.*|channel=prod.*)$/;
const OPTION_WITH_VALUE = /^--(?:acl|access|action|channel|mode|visibility)$/;

/** The verbs with which a cloud's client changes what runs there. */
const CLOUD_VERBS = new Set(
  wordsIn(`bootstrap create execute failover invoke modify patch reboot reconcile replace resize restart restore run
    set start stop sync update upgrade`),
);
/** Matches a subcommand of such a client that changes only the client, reads data, or has a rule of its own. */
const NOT_DEPLOYING =
  /^(?:account|athena|auth|bicep|components|config|configure|context|extension|iam|local|plugins?|role|s3)\b|^up(?:date|grade)$|\b(?:kubeconfig|session)\b/;

/** Their `up` and `down` act on something on this machine. */
const LOCAL_UP = /^(?:docker-compose|podman-compose|devcontainer|devenv|tilt|vagrant|svn|hg|tailscale)$/;

/** Returns the actions that a program's subcommand and options name. Git's verbs are local, so it has its own rules. */
export function actionsOfSubcommand(run: ProgramRun): ToolAction[] {
  const { program, subcommand } = run;
  if (program === 'git' || PLAIN_PROGRAMS.has(program)) return [];
  const isNamed = !PACKAGE_MANAGERS.has(program) && !subcommand.some(isHarmlessVerb);
  const named = isNamed ? actionsOfWords(run) : [];
  return [
    ...named.filter((action) => NAMED_ACTIONS.includes(action)),
    ...(destroys(run) ? (['DeleteData'] as const) : []),
    ...(publishes(run) ? (['Publish'] as const) : []),
  ];
}

function actionsOfWords({ subcommand, object }: ProgramRun): readonly ToolAction[] {
  const name = subcommand.join('_');
  return object.length === 0 ? actionsOfName(name) : actionsOfOperation(name, object.join('_'));
}

function destroys({ program, subcommand, ownArgs }: ProgramRun): boolean {
  if (DESTROYING_PROGRAM.test(program)) return true;
  const isUninstalling = (word: string): boolean =>
    PACKAGE_MANAGERS.has(program) && UNINSTALLING_VERBS.has(word) && subcommand[0] !== 'nuget';
  if (subcommand.some((word) => isDestroyingVerb(word) && !isUninstalling(word))) return true;
  if (subcommand.some(isHarmlessVerb) || PACKAGE_MANAGERS.has(program)) return false;
  const has = (option: RegExp): boolean => ownArgs.some((arg) => option.test(arg));
  return (
    has(DESTROYING_OPTION) ||
    UNDONE_MIGRATION.test([program, ...subcommand].join(' ')) ||
    (subcommand[0] === 'down' && !LOCAL_UP.test(program)) ||
    (subcommand.includes('down') && has(/^(?:-v|--volumes)$/)) ||
    // A forced push of a schema or of files overwrites what is there.
    (subcommand.includes('push') && has(/^--force$/))
  );
}

function isDestroyingVerb(word: string): boolean {
  return DESTROYING_VERBS.has(word) || (DESTROYING_STEM.test(word) && !word.startsWith('un'));
}

function changesCloud(program: string, subcommand: readonly string[]): boolean {
  // `run` is also the name of a Google Cloud service.
  const isVerb = (word: string): boolean => CLOUD_VERBS.has(word) && (word !== 'run' || program !== 'gcloud');
  return subcommand.some(isVerb) && !NOT_DEPLOYING.test(subcommand.join(' '));
}

function publishes({ program, subcommand, ownArgs }: ProgramRun): boolean {
  const reads = (word: string): boolean => isHarmlessVerb(word) || word === 'download';
  // A verb may also be a noun, as in `release asset list`. Later words are names.
  const isVerb = (word: string, at: number): boolean =>
    PUBLISHING_VERBS.has(word) && !subcommand.slice(at + 1, at + 3).some(reads);
  if (subcommand.some(isVerb)) return true;
  if (subcommand.some(reads) || PACKAGE_MANAGERS.has(program)) return false;
  return (
    (subcommand[0] === 'up' && !LOCAL_UP.test(program)) ||
    (CLOUD_CLIENTS.has(program) && changesCloud(program, subcommand)) ||
    ownArgs.some((arg, at) =>
      PUBLISHING_OPTION.test(OPTION_WITH_VALUE.test(arg) ? `${arg}=${ownArgs[at + 1]}` : arg),
    )
  );
}
