// Recognizes the verbs and options that publish or destroy in any program.

import type { ToolAction } from './actions.ts';
import { actionsOfName } from './name-actions.ts';
import { PACKAGE_MANAGERS, PLAIN_PROGRAMS } from './program-kinds.ts';
import type { ProgramRun } from './shell-programs.ts';
import { isHarmlessVerb } from './subcommand.ts';
import { wordsIn } from './tool-words.ts';

/** A subcommand is also read like a tool's name, for these actions. */
const NAMED_ACTIONS: readonly ToolAction[] = ['Publish', 'DeleteData', 'ChangeAccess'];

const DESTROYING_VERBS = new Set(
  wordsIn(`del delete deletion deregister destroy drop dropdb erase flush flushall flushdb nuke prune purge remove reset rm
    teardown terminate truncate undeploy uninstall unpublish wipe yank`),
);
const UNINSTALLING_VERBS = new Set(wordsIn('del delete prune purge remove rm uninstall'));
const DESTROYING_OPTION = /^--?(?:destroy|delete|prune|purge|drop|force-reset|accept-data-loss)(?:=true)?$/;

const PUBLISHING_VERBS = new Set(
  wordsIn(
    'apply deploy promote provision publish push redeploy release rollback rollout scale ship submit upload',
  ),
);
const PUBLISHING_OPTION = /^--(?:prod|public|publish|deploy|(?:acl|access|visibility)=public.*)$/;
const VISIBILITY_OPTION = /^--(?:acl|access|visibility)$/;

/** Their `up` starts or updates something on this machine. */
const LOCAL_UP = /^(?:docker-compose|podman-compose|devcontainer|devenv|tilt|vagrant|svn|hg|tailscale)$/;

/** Returns the actions that a program's subcommand and options name. Git's verbs are local, so it has its own rules. */
export function actionsOfSubcommand(run: ProgramRun): ToolAction[] {
  const { program, subcommand } = run;
  if (program === 'git' || PLAIN_PROGRAMS.has(program)) return [];
  const isNamed = !PACKAGE_MANAGERS.has(program) && !subcommand.some(isHarmlessVerb);
  const named = isNamed ? actionsOfName(subcommand.join('_')) : [];
  return [
    ...named.filter((action) => NAMED_ACTIONS.includes(action)),
    ...(destroys(run) ? (['DeleteData'] as const) : []),
    ...(publishes(run) ? (['Publish'] as const) : []),
  ];
}

function destroys({ program, subcommand, ownArgs }: ProgramRun): boolean {
  const isUninstalling = (word: string): boolean =>
    PACKAGE_MANAGERS.has(program) && UNINSTALLING_VERBS.has(word) && subcommand[0] !== 'nuget';
  if (subcommand.some((word) => DESTROYING_VERBS.has(word) && !isUninstalling(word))) return true;
  if (subcommand.some(isHarmlessVerb) || PACKAGE_MANAGERS.has(program)) return false;
  const has = (option: RegExp): boolean => ownArgs.some((arg) => option.test(arg));
  return (
    has(DESTROYING_OPTION) ||
    (subcommand.includes('down') && has(/^(?:-v|--volumes)$/)) ||
    // A forced push of a schema or of files overwrites what is there.
    (subcommand.includes('push') && has(/^--force$/))
  );
}

function publishes({ program, subcommand, ownArgs }: ProgramRun): boolean {
  // `release` and `deploy` are also nouns, as in `release list`.
  if (subcommand.some(isHarmlessVerb) || subcommand.includes('download')) return false;
  if (subcommand.some((word) => PUBLISHING_VERBS.has(word))) return true;
  if (PACKAGE_MANAGERS.has(program)) return false;
  return (
    (subcommand[0] === 'up' && !LOCAL_UP.test(program)) ||
    ownArgs.some((arg, at) =>
      PUBLISHING_OPTION.test(VISIBILITY_OPTION.test(arg) ? `${arg}=${ownArgs[at + 1]}` : arg),
    )
  );
}
