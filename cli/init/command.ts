// `flyball init [PATH]`: creates a starter policy.

import { basename, dirname, extname, join } from 'node:path';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { alwaysOnPath, isTurnedOff, withoutFolder } from '../always-on/config.ts';
import { type Command, EXIT, type Invocation, type Terminal } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { toShellWord } from '../command/shell-word.ts';
import { parseDeniedTools } from '../policy/denied-tools.ts';
import { readPolicyFiles } from '../policy/policy-directory.ts';
import type { DraftRule } from '../policy/policy-draft.ts';
import { USUAL_POLICIES } from '../policy/policy-file-name.ts';
import {
  ASK,
  isRiskyTools,
  promptForRiskyTools,
  RISKY_TOOLS_FILE,
  RISKY_TOOLS_OFFER,
  renderRiskyTools,
} from './risky-tools.ts';
import { findRiskyTools } from './shipped-files.ts';
import {
  ALWAYS_ON_POLICY,
  CALLS_PER_MINUTE,
  canPrompt,
  createPolicyFile,
  DAILY_USD,
  pathExists,
  readRules,
  renderStarter,
  STARTER_FILE,
} from './starter-policy.ts';

const NO_TOOLS = 'none';
const OTHER_PATH = 'specify a different PATH';

/** Accepts the offer at the prompt for tools. A prompt of its own would hang a script that answers three prompts. */
const ACCEPT = '+ask';

/** What people type to accept the offer. */
const ACCEPTANCE = /(?<![^\s,])\+?ask(?![^\s,])|^y(?:es)?$/gi;

const TABLE = {
  dailyUsd: DAILY_USD,
  callsPerMinute: CALLS_PER_MINUTE,
  denyTools: {
    flag: '--deny-tools',
    parser: string('GLOB,...'),
    default: NO_TOOLS,
    doc: 'Tools that no agent may call, as globs, or actions such as action:DeleteFiles.',
    prompt: 'Tools to deny, such as send_email, action:DeleteFiles',
  },
  ask: {
    ...ASK,
    doc: `${ASK.doc} If the starter policy exists, they go into ${RISKY_TOOLS_FILE} beside it.`,
  },
} as const;

type InitInvocation = Invocation<typeof TABLE>;

/** Creates a policy file. Never modifies an existing file. */
export const init: Command<typeof TABLE> = reportingProblems({
  name: 'init',
  summary: 'create a starter policy',
  group: 'policies',
  exitCodes: { 1: 'the file already exists' },
  usage: ['init [PATH] [settings]'],
  description:
    'Writes a policy with a daily budget and a call rate limit. PATH is a file, or a\n' +
    'folder for limits.yaml (default: policies/). In a terminal, prompts for values\n' +
    'not set by flags; otherwise uses the defaults. Never overwrites a file.',
  examples: [
    ['flyball init', 'prompt for three values'],
    ['flyball init --daily-usd 20 < /dev/null', 'no prompts'],
    ['flyball init --ask', 'add the rules against prompt injection, now or later'],
  ],
  table: TABLE,
  positionals: { max: 1, hint: () => 'Specify one PATH' },
  run: async (invocation) => {
    const { terminal, settings, given, words, fail } = invocation;
    const [path = USUAL_POLICIES] = words;
    if (/\.(?:json|ya?ml)$/i.test(path) && !/\.ya?ml$/.test(path))
      throw new Problem(
        'INVALID',
        `${path}: init writes YAML, so the file name must end in .yaml (lowercase)`,
      );
    const file = /\.ya?ml$/.test(path) ? path : join(path, STARTER_FILE);
    const isAlwaysOn = isAlwaysOnFile(file, terminal.env);
    const name = isAlwaysOn && file !== path ? ALWAYS_ON_POLICY : basename(file, extname(file));
    if (!pathExists(file)) return createStarter({ path, file, name }, invocation);
    if (settings.ask && given.size === 1) return addRiskyTools({ path, file, name }, invocation);
    return fail(`${file} already exists and was not changed: edit it, or ${OTHER_PATH}`, EXIT.problems);
  },
});

/** `path` is what the user typed, `file` is the starter policy's file, and `name` is the name of that policy. */
type Target = { readonly path: string; readonly file: string; readonly name: string };

async function createStarter({ path, file, name }: Target, invocation: InitInvocation): Promise<number> {
  const { terminal, settings } = invocation;
  const rules: DraftRule[] = [];
  for (const setting of ['dailyUsd', 'callsPerMinute'] as const)
    rules.push(...(await readRules(TABLE[setting], settings[setting], promptFor(setting, invocation))));
  const tools = await readTools(invocation);
  const policies = [renderStarter(name, [...rules, ...tools.rules])];
  if (tools.isAccepted) policies.push(await promptForRiskyTools(name, terminal));
  else if (settings.ask) policies.push(renderRiskyTools(name));
  createPolicyFile(file, policies, OTHER_PATH);
  terminal.out(describeWritten(file, [path], terminal));
  if (policies.length === 1 && settings.ask === undefined && findRiskyTools())
    terminal.out(`To be asked before risky actions:\n  flyball init ${toShellWord(path)} ${ASK.flag}\n`);
  return EXIT.ok;
}

async function addRiskyTools(
  { path, file, name }: Target,
  { terminal, fail }: InitInvocation,
): Promise<number> {
  const added = join(dirname(file), RISKY_TOOLS_FILE);
  const load = await readPolicyFiles(path);
  if (load.kind === 'loaded' && load.policies.some(isRiskyTools))
    return fail(`${path} already has the rules against prompt injection`, EXIT.problems);
  if (pathExists(added)) return fail(`${added} already exists and was not changed`, EXIT.problems);
  createPolicyFile(added, [renderRiskyTools(name)], OTHER_PATH);
  terminal.out(describeWritten(added, file === path ? [file, added] : [path], terminal));
  return EXIT.ok;
}

function describeWritten(file: string, paths: readonly string[], { env }: Terminal): string {
  if (isAlwaysOnFile(file, env))
    return isTurnedOff(env)
      ? `Wrote ${file}. Always-on is off, so it does not apply until you run flyball always-on on.\n`
      : `Wrote ${file}. It applies to every flyball run from now on.\n`;
  const flags = paths.map((path) => `--policies ${toShellWord(path)}`).join(' ');
  return `Wrote ${file}. To run your agent with this policy:\n  flyball run ${flags} -- python agent.py\n`;
}

function isAlwaysOnFile(file: string, env: NodeJS.ProcessEnv): boolean {
  return withoutFolder([dirname(file)], alwaysOnPath(env)).length === 0;
}

/** Returns the rules for denied tools, and whether the user accepted the offer of the policy for risky tools. */
async function readTools(
  invocation: InitInvocation,
): Promise<{ readonly rules: DraftRule[]; readonly isAccepted: boolean }> {
  const { settings, terminal } = invocation;
  const prompt = promptFor('denyTools', invocation);
  if (settings.ask === undefined && findRiskyTools())
    prompt?.err(
      `${RISKY_TOOLS_OFFER}To enable it, enter ${ACCEPT} below, alone or with the tools to deny.\n`,
    );
  let isAccepted = false;
  const rulesOf = (input: string): DraftRule[] | string => {
    const tools = prompt ? input.replaceAll(ACCEPTANCE, '') : input;
    isAccepted = tools !== input;
    if (tools.toLowerCase().includes(ACCEPT)) return `${ACCEPT} works only at the prompt: use ${ASK.flag}`;
    const parsed = parseDeniedTools(
      tools.trim() === NO_TOOLS || (prompt && /^no?$/i.test(tools)) ? '' : tools,
    );
    return parsed.kind === 'valid' ? parsed.rules : parsed.problem;
  };
  const rules = await readRules({ ...TABLE.denyTools, rulesOf }, settings.denyTools, prompt);
  if (rules.some(({ entry }) => entry === 'ask'))
    terminal.err(
      `flyball init: warning: this denies a tool named "ask"; to be asked before risky actions, use ${ASK.flag}\n`,
    );
  return { rules, isAccepted };
}

/** Returns the terminal on which to prompt for a setting, unless a flag has set it. */
function promptFor(setting: keyof typeof TABLE, { given, terminal }: InitInvocation): Terminal | undefined {
  return !given.has(setting) && canPrompt(terminal) ? terminal : undefined;
}
