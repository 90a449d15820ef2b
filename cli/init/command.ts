// `flyball init [PATH]`: creates a starter policy.

import { lstatSync, writeFileSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { alwaysOnPath, withoutFolder } from '../always-on/config.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { toShellWord } from '../command/shell-word.ts';
import { parseDeniedTools } from '../policy/denied-tools.ts';
import { type DraftRule, findRuleProblem, renderComments, renderPolicies } from '../policy/policy-draft.ts';
import { callRateRule, localTimeZone } from '../policy/starter-rules.ts';
import { ACCEPT, OFFER, promptForRiskyTools } from './risky-tools.ts';
import { findRiskyTools, schemaLine } from './shipped-files.ts';

const NO_TOOLS = 'none';
const MAX_LINE = 1_024;

const TABLE = {
  dailyUsd: {
    flag: '--daily-usd',
    parser: string('DOLLARS'),
    default: '5',
    doc: 'Daily budget in dollars, shared by all agents.',
  },
  callsPerMinute: {
    flag: '--calls-per-minute',
    parser: string('COUNT'),
    default: '60',
    doc: 'Maximum number of model calls per agent in any minute.',
  },
  denyTools: {
    flag: '--deny-tools',
    parser: string('GLOB,...'),
    default: NO_TOOLS,
    doc: 'Tools that no agent may call, as globs, or actions such as action:DeleteFiles.',
  },
} as const;

type Question = {
  readonly setting: keyof typeof TABLE;
  readonly text: string;
  /** Returns the rules, or an error message. The rules are validated afterwards. */
  rulesOf(input: string): DraftRule[] | string;
};

const LIMIT_QUESTIONS: readonly Question[] = [
  { setting: 'dailyUsd', text: 'Dollars per day, shared by all agents', rulesOf: budgetRules },
  { setting: 'callsPerMinute', text: 'Model calls per minute, for each agent', rulesOf: rateRules },
];

const HEAD = ['Edit this file at any time: a running flyball reloads it. Run flyball check to validate it.'];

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
    'not set by flags; otherwise uses the defaults. Never overwrites a file.\n' +
    'The prompt for tools also offers rules that ask you before risky actions.',
  examples: [
    ['flyball init', 'prompt for three values'],
    ['flyball init --daily-usd 20 < /dev/null', 'no prompts'],
  ],
  table: TABLE,
  positionals: { max: 1, hint: () => 'Specify one PATH' },
  run: async (invocation) => {
    const { terminal, words, fail } = invocation;
    const [path = 'policies/'] = words;
    if (/\.(?:json|ya?ml)$/i.test(path) && !/\.ya?ml$/.test(path))
      throw new Problem(
        'INVALID',
        `${path}: init writes YAML, so the file name must end in .yaml (lowercase)`,
      );
    const file = /\.ya?ml$/.test(path) ? path : join(path, 'limits.yaml');
    if (pathExists(file))
      return fail(
        `${file} already exists and was not changed: edit it, or specify a different PATH`,
        EXIT.problems,
      );
    const rules: DraftRule[] = [];
    for (const question of LIMIT_QUESTIONS) rules.push(...(await promptUntilValid(question, invocation)));
    const example = findRiskyTools();
    const tools = await promptForTools(invocation, example !== undefined);
    const isAlwaysOn = withoutFolder([dirname(file)], alwaysOnPath(terminal.env)).length === 0;
    // Policies of one name share their budgets, so avoid the default name of a project's policy.
    const name = isAlwaysOn && file !== path ? 'always-on' : basename(file, extname(file));
    const policies = [renderComments(HEAD) + renderPolicies(name, [...rules, ...tools.rules])];
    if (example && tools.isAccepted) policies.push(await promptForRiskyTools(example, name, terminal));
    // Editors look for the schema line in each document.
    write(file, policies.map((policy) => schemaLine() + policy).join('---\n'));
    const next = isAlwaysOn
      ? 'It applies to every flyball run from now on.'
      : `To run your agent with this policy:\n  flyball run --policies ${toShellWord(path)} -- python agent.py`;
    terminal.out(`Wrote ${file}. ${next}\n`);
    if (example && !tools.isAccepted)
      terminal.out(`To be asked before risky actions, add a copy of ${toShellWord(example)}\n`);
    return EXIT.ok;
  },
});

/** Returns the rules for denied tools, and whether the user accepted the offer of the policy for risky tools. */
async function promptForTools(
  invocation: Invocation<typeof TABLE>,
  hasExample: boolean,
): Promise<{ readonly rules: DraftRule[]; readonly isAccepted: boolean }> {
  const isOffered = hasExample && isPrompted('denyTools', invocation);
  if (isOffered) invocation.terminal.err(OFFER);
  let isAccepted = false;
  const rulesOf = (input: string): DraftRule[] | string => {
    const entries = input.match(/[^\s,]+/g) ?? [];
    const tools = entries.filter((entry) => entry.toLowerCase() !== ACCEPT);
    isAccepted = tools.length < entries.length;
    if (!isAccepted) return toolRules(input);
    return isOffered ? toolRules(tools.join(' ')) : `${ACCEPT} works only at the prompt that offers it`;
  };
  const text = 'Tools to deny, such as send_email, action:DeleteFiles';
  const rules = await promptUntilValid({ setting: 'denyTools', text, rulesOf }, invocation);
  return { rules, isAccepted };
}

function isPrompted(setting: keyof typeof TABLE, { given, terminal }: Invocation<typeof TABLE>): boolean {
  return !given.has(setting) && process.stdin.isTTY && terminal.isErrOnScreen();
}

/** Prompts until the input is valid. Throws a Problem for an invalid flag. */
async function promptUntilValid(
  { setting, text, rulesOf }: Question,
  invocation: Invocation<typeof TABLE>,
): Promise<DraftRule[]> {
  const { settings, terminal } = invocation;
  const isAsked = isPrompted(setting, invocation);
  for (;;) {
    const typed = isAsked ? await terminal.readLine(`${text} [${settings[setting]}]: `) : '';
    const result = validate(rulesOf(typed.trim() || settings[setting]));
    if (typeof result !== 'string') return result;
    if (!isAsked) throw new Problem('INVALID', toPrintable(`${TABLE[setting].flag}: ${result}`, MAX_LINE));
    terminal.err(`${toPrintable(result, MAX_LINE)}\n`);
  }
}

/** Returns the rules if they are valid, and otherwise the first error message. */
function validate(rules: DraftRule[] | string): DraftRule[] | string {
  return typeof rules === 'string' ? rules : (rules.map(findRuleProblem).find(Boolean) ?? rules);
}

function budgetRules(input: string): DraftRule[] {
  const budget = { limit: input.replace(/^\$\s*/, ''), period: 'Day', timeZone: localTimeZone() } as const;
  return [
    {
      list: 'limits',
      entry: { name: 'daily-budget', unit: 'USD', budget },
      comments: [
        'All agents and all runs share this amount. Models without a price are denied: see flyball prices.',
        'The last calls of a day may exceed it, because a cost is known only afterwards. reserve: Strict prevents that.',
      ],
    },
  ];
}

function rateRules(input: string): DraftRule[] {
  return [callRateRule(input)];
}

function toolRules(input: string): DraftRule[] | string {
  const tools = parseDeniedTools(input === NO_TOOLS ? '' : input);
  return tools.kind === 'valid' ? tools.rules : tools.problem;
}

/** Whether the path exists, including as a dangling symlink. */
function pathExists(file: string): boolean {
  return attempt(() => lstatSync(file)) !== undefined;
}

function write(file: string, text: string): void {
  try {
    makeFolderSync(dirname(file));
    writeFileSync(file, text, { flag: 'wx' });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new Problem('UNAVAILABLE', `failed to write ${file} (${code}): specify a different PATH`, error);
  }
}
