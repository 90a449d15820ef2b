// `flyball init [PATH]`: creates a starter policy.

import { lstatSync, writeFileSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { toShellWord } from '../command/shell-word.ts';
import { type DraftRule, findRuleProblem, renderComments, renderPolicies } from '../policy/policy-draft.ts';
import { callRateRule, deniedToolRules, localTimeZone } from '../policy/starter-rules.ts';

const NO_TOOLS = 'none';
const MAX_LINE = 1_024;

const TABLE = {
  dailyUsd: {
    flag: '--daily-usd',
    parser: string('DOLLARS'),
    default: '5',
    doc: 'What all agents together may spend in a day.',
  },
  callsPerMinute: {
    flag: '--calls-per-minute',
    parser: string('COUNT'),
    default: '60',
    doc: 'The most model calls that each agent may make in any minute.',
  },
  denyTools: {
    flag: '--deny-tools',
    parser: string('GLOB,...'),
    default: NO_TOOLS,
    doc: 'Tools that no agent may call.',
  },
} as const;

type Question = {
  readonly setting: keyof typeof TABLE;
  readonly text: string;
  rulesOf(answer: string): DraftRule[];
};

const QUESTIONS: readonly Question[] = [
  { setting: 'dailyUsd', text: 'Dollars a day, for all agents together', rulesOf: budgetRules },
  { setting: 'callsPerMinute', text: 'Model calls a minute, for each agent', rulesOf: rateRules },
  { setting: 'denyTools', text: 'Tools to deny, such as send_email, delete_*', rulesOf: toolRules },
];

const HEAD = ['Edit this file at any time: a running flyball reads it again. flyball check finds mistakes.'];

/** Creates a policy file. Never modifies an existing file. */
export const init: Command<typeof TABLE> = reportingProblems({
  name: 'init',
  summary: 'write a first policy',
  group: 'policies',
  exitCodes: { 1: 'the file exists' },
  usage: ['init [PATH] [settings]'],
  description:
    'Writes a policy with a daily budget and a limit on calls. PATH is a file, or a\n' +
    'directory for limits.yaml; by default policies/. On a terminal it asks for what\n' +
    'no flag gives. Elsewhere it takes the defaults. It never overwrites a file.',
  examples: [
    ['flyball init', 'three questions'],
    ['flyball init --daily-usd 20 < /dev/null', 'no questions'],
  ],
  table: TABLE,
  positionals: { max: 1, hint: () => 'Give one PATH' },
  run: async (invocation) => {
    const { terminal, words, fail } = invocation;
    const [path = 'policies/'] = words;
    if (/\.(?:json|ya?ml)$/i.test(path) && !/\.ya?ml$/.test(path))
      throw new Problem('INVALID', `${path}: init writes YAML: end the name in .yaml, in small letters`);
    const file = /\.ya?ml$/.test(path) ? path : join(path, 'limits.yaml');
    if (isTaken(file))
      return fail(`${file} exists, and is left as it is: edit it, or give another PATH`, EXIT.problems);
    const rules: DraftRule[] = [];
    for (const question of QUESTIONS) rules.push(...(await ask(question, invocation)));
    write(file, renderComments(HEAD) + renderPolicies(basename(file, extname(file)), rules));
    const next = `flyball run --policies ${toShellWord(path)} -- python agent.py`;
    terminal.out(`Wrote ${file}. Start your agent under it:\n  ${next}\n`);
    return EXIT.ok;
  },
});

/** Prompts until the input is valid. Throws a Problem for an invalid flag. */
async function ask(
  { setting, text, rulesOf }: Question,
  { settings, given, terminal }: Invocation<typeof TABLE>,
): Promise<DraftRule[]> {
  const isAsked = !given.has(setting) && process.stdin.isTTY && terminal.isErrOnScreen();
  for (;;) {
    const typed = isAsked ? await terminal.readLine(`${text} [${settings[setting]}]: `) : '';
    const rules = rulesOf(typed.trim() || settings[setting]);
    const problem = rules.map(findRuleProblem).find((each) => each !== undefined);
    if (problem === undefined) return rules;
    if (!isAsked) throw new Problem('INVALID', toPrintable(`${TABLE[setting].flag}: ${problem}`, MAX_LINE));
    terminal.err(`${toPrintable(problem, MAX_LINE)}\n`);
  }
}

function budgetRules(answer: string): DraftRule[] {
  const budget = { limit: answer.replace(/^\$\s*/, ''), period: 'Day', timeZone: localTimeZone() } as const;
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

function rateRules(answer: string): DraftRule[] {
  return [callRateRule(answer)];
}

function toolRules(answer: string): DraftRule[] {
  return answer === NO_TOOLS ? [] : deniedToolRules(answer);
}

/** Whether the path exists, including as a dangling symlink. */
function isTaken(file: string): boolean {
  return attempt(() => lstatSync(file)) !== undefined;
}

function write(file: string, text: string): void {
  try {
    makeFolderSync(dirname(file));
    writeFileSync(file, text, { flag: 'wx' });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new Problem('UNAVAILABLE', `cannot write ${file} (${code}): give another PATH`, error);
  }
}
