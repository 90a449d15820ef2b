// `flyball always-on`: turns always-on on or off, and shows its state.

import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import { alwaysOnPath, isInAlwaysOnRun, offMarkerOf } from '../always-on/config.ts';
import { findLoginShell, type Shell, scriptOf } from '../always-on/shell-scripts.ts';
import { suggestion } from '../command/arguments.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { ASK } from '../init/risky-tools.ts';
import { DAILY_USD } from '../init/starter-policy.ts';
import { planPolicies } from './policies.ts';
import { addLines, type FileChange, findParentShell, removeLines, type User } from './startup-files.ts';
import { describeStatus } from './status.ts';

const TABLE = {
  dailyUsd: DAILY_USD,
  ask: { ...ASK, doc: `${ASK.doc} This is the default for new policies; --ask=false omits or removes them.` },
  serviceUrls: {
    flag: '--service-urls',
    parser: boolean(),
    default: 'false',
    doc: "Also point the shell's base URLs at the user service.",
  },
  shellOnly: {
    flag: '--shell-only',
    parser: boolean(),
    default: 'false',
    doc: "Change only the shell's startup files, not the policies.",
  },
} as const;

/** `folder` is where the always-on policies are, or will be. */
type Request = Invocation<typeof TABLE> & { readonly user: User; readonly folder: string };

type Verb = { readonly settings: readonly string[]; run(request: Request): Promise<number> };

const VERBS = new Map<string, Verb>([
  ['on', { settings: Object.keys(TABLE), run: turnOn }],
  ['off', { settings: ['shellOnly'], run: turnOff }],
  ['status', { settings: [], run: showStatus }],
]);

export const alwaysOn: Command<typeof TABLE> = reportingProblems({
  name: 'always-on',
  summary: 'apply a daily budget whenever you start an agent, such as claude',
  group: 'govern',
  exitCodes: { 1: 'a startup file could not be changed, or agents cannot start' },
  usage: ['always-on on [settings]', 'always-on off [--shell-only]', 'always-on status'],
  description:
    'on writes policies to ~/.config/flyball/policies, and adds a line to the startup\n' +
    'files of bash, zsh or fish. Typing the name of an agent then starts it under\n' +
    'flyball run. In a terminal, it prompts for values not set by flags.\n' +
    'off restores the startup files. It keeps your policies, but stops applying them.',
  examples: [
    ['flyball always-on on', 'prompt for the budget and the rules'],
    ['flyball always-on on --daily-usd 20 --ask', 'no prompts; also changes the budget later'],
  ],
  table: TABLE,
  positionals: { max: 1, hint: () => 'Specify on, off or status' },
  run: async (invocation) => {
    const {
      words,
      given,
      settings,
      terminal: { env },
    } = invocation;
    const [name = 'status'] = words;
    const verb = VERBS.get(name);
    if (verb === undefined)
      throw new Problem(
        'INVALID',
        `unknown subcommand "${name}"${suggestion(name, [...VERBS.keys()])}: specify on, off or status`,
      );
    const foreign = [...given].find(([setting]) => !verb.settings.includes(setting));
    if (foreign) throw new Problem('INVALID', `${foreign[1]} requires the subcommand on`);
    const answer = given.get('dailyUsd') ?? given.get('ask');
    if (settings.shellOnly && answer)
      throw new Problem('INVALID', `${answer} cannot be combined with --shell-only`);
    // This stops an agent that follows a hint. It is no barrier, because an agent can also edit the files.
    if (name !== 'status' && !settings.shellOnly && isInAlwaysOnRun(env))
      throw new Problem(
        'FORBIDDEN',
        'a governed agent may not change its own limits: run this command in another terminal',
      );
    const folder = alwaysOnPath(env);
    if (folder === undefined) throw new Problem('NOT_FOUND', 'HOME must be set to your home folder');
    return verb.run({ ...invocation, folder, user: { home: env.HOME ?? '', env } });
  },
});

async function turnOn(request: Request): Promise<number> {
  const { settings, given, terminal, folder, user } = request;
  const shells = findShells(request);
  if (shells.length === 0)
    return request.fail(
      `the shell "${user.env.SHELL ?? ''}" is not supported: set SHELL to bash, zsh or fish`,
      EXIT.problems,
    );
  if (!existsSync(scriptOf('bash')))
    throw new Problem('UNAVAILABLE', 'the shell scripts of the npm package are not installed');
  const answers = { dailyUsd: given.has('dailyUsd') ? settings.dailyUsd : undefined, ask: settings.ask };
  const edits = settings.shellOnly ? [] : await planPolicies(folder, answers, terminal);
  const marker = offMarkerOf(folder);
  changeFiles(() => {
    for (const edit of edits) terminal.out(`${edit()}\n`);
    if (!existsSync(marker)) return;
    rmSync(marker);
    terminal.out(`removed ${marker}\n`);
  });
  const code = report(
    shells.flatMap((shell) => addLines(shell, settings.serviceUrls, user)),
    request,
  );
  return settings.shellOnly ? code : (await showStatus(request)) || code;
}

/** Many people start fish or zsh without making it their login shell, so both shells are set up. */
function findShells({ settings, user }: Request): Shell[] {
  const shells = [findLoginShell(user.env), settings.shellOnly ? undefined : findParentShell()];
  return [...new Set(shells)].filter((shell) => shell !== undefined);
}

async function turnOff(request: Request): Promise<number> {
  const { settings, terminal, folder, user } = request;
  const code = report(removeLines(user), request);
  if (settings.shellOnly) return code;
  const marker = offMarkerOf(folder);
  // Open terminals keep their wrappers, which check for this file.
  if (existsSync(dirname(marker)) && !existsSync(marker)) {
    changeFiles(() => writeFileSync(marker, ''));
    terminal.out(`wrote ${marker}\n`);
  }
  const kept = existsSync(folder) ? ` Your policies remain in ${folder}.` : '';
  terminal.out(`Always-on is off for agents that start from now on.${kept}\n`);
  if (existsSync(join(dirname(folder), 'service.env')))
    terminal.out(
      'If the user service is running, it still applies them: see docs/guides/uninstall.md\n',
      'prose',
    );
  return code;
}

async function showStatus({ user, settings, terminal }: Request): Promise<number> {
  const { text, isValid } = await describeStatus(user, settings.serviceUrls);
  terminal.out(text, 'prose');
  return isValid ? EXIT.ok : EXIT.problems;
}

/** Turns a system error into a Problem that names the file. */
function changeFiles(change: () => void): void {
  try {
    change();
  } catch (error) {
    const { code, path } = error as NodeJS.ErrnoException;
    if (path === undefined) throw error;
    throw new Problem('UNAVAILABLE', `failed to change ${path} (${code}): check its permissions`, error);
  }
}

function report(changes: readonly FileChange[], { terminal, fail }: Request): number {
  for (const { kind, message } of changes) {
    if (kind === 'changed') terminal.out(`${message}\n`);
    else fail(message, EXIT.problems);
  }
  return changes.some(({ kind }) => kind === 'failed') ? EXIT.problems : EXIT.ok;
}
