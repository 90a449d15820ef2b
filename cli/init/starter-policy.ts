// Prompts for the rules of a starter policy and writes it, for `flyball init` and `flyball always-on`.

import { lstatSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { parseAmount } from '../../core/policy/value/amount.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import type { Terminal } from '../command/command.ts';
import { type DraftRule, findRuleProblem, renderComments, renderPolicies } from '../policy/policy-draft.ts';
import { callRateRule, localTimeZone } from '../policy/starter-rules.ts';
import { schemaLine } from './shipped-files.ts';

/** The name of a starter policy's file in a folder. */
export const STARTER_FILE = 'limits.yaml';

/** Policies of one name share their budgets, so this differs from the default name of a project's policy. */
export const ALWAYS_ON_POLICY = 'always-on';

export const BUDGET_NAME = 'daily-budget';

const MAX_LINE = 1_024;
const HEAD = ['Edit this file at any time: a running flyball reloads it. Run flyball check to validate it.'];

/** A setting for which a command prompts if its flag is absent. */
type RuleQuestion = {
  readonly flag: string;
  readonly prompt: string;
  /** Returns the rules, or an error message. The rules are validated afterwards. */
  rulesOf(input: string): DraftRule[] | string;
};

export const DAILY_USD = {
  flag: '--daily-usd',
  parser: string('DOLLARS'),
  default: '5',
  doc: 'Daily budget in dollars, shared by all agents.',
  prompt: 'Dollars per day, shared by all agents',
  rulesOf: budgetRules,
} as const;

export const CALLS_PER_MINUTE = {
  flag: '--calls-per-minute',
  parser: string('COUNT'),
  default: '60',
  doc: 'Maximum number of model calls per agent in any minute.',
  prompt: 'Model calls per minute, for each agent',
  rulesOf: (input: string) => [callRateRule(input)],
} as const;

/** Whether a person can answer a prompt. */
export function canPrompt(terminal: Terminal): boolean {
  return process.stdin.isTTY && terminal.isErrOnScreen();
}

/**
 * Prompts on `terminal` until the input is valid, with `value` as the default. Without a terminal, uses `value`.
 * @throws Problem if there is no terminal and `value` is invalid.
 */
export async function readRules(
  { flag, prompt, rulesOf }: RuleQuestion,
  value: string,
  terminal?: Terminal,
): Promise<DraftRule[]> {
  for (;;) {
    const typed = (await terminal?.readLine(`${prompt} [${value}]: `)) ?? '';
    const result = validate(rulesOf(typed.trim() || value));
    if (typeof result !== 'string') return result;
    if (terminal === undefined) throw new Problem('INVALID', toPrintable(`${flag}: ${result}`, MAX_LINE));
    terminal.err(`${toPrintable(result, MAX_LINE)}\n`);
  }
}

/** Returns the rules if they are valid, and otherwise the first error message. */
function validate(rules: DraftRule[] | string): DraftRule[] | string {
  return typeof rules === 'string' ? rules : (rules.map(findRuleProblem).find(Boolean) ?? rules);
}

/** Removes the dollar sign from an amount that a person typed. */
export function withoutDollarSign(input: string): string {
  return input.trim().replace(/^\$\s*/, '');
}

function budgetRules(input: string): DraftRule[] | string {
  const limit = withoutDollarSign(input);
  // The message for a policy file would ask for quotes.
  if (parseAmount('USD', limit).kind === 'invalid')
    return `${JSON.stringify(input)} is not a valid amount: must be dollars, such as 2.50`;
  const budget = { limit, period: 'Day', timeZone: localTimeZone() } as const;
  return [
    {
      list: 'limits',
      entry: { name: BUDGET_NAME, unit: 'USD', budget },
      comments: [
        'All agents and all runs share this amount. Models without a price are denied: see flyball prices.',
        'The last calls of a day may exceed it, because a cost is known only afterwards. reserve: Strict prevents that.',
      ],
    },
  ];
}

export function renderStarter(name: string, rules: readonly DraftRule[]): string {
  return renderComments(HEAD) + renderPolicies(name, rules);
}

/** Whether the path exists, including as a dangling symlink. */
export function pathExists(file: string): boolean {
  return attempt(() => lstatSync(file)) !== undefined;
}

/** Returns the text of a file with these documents. Editors look for the schema line in each document. */
export function toPolicyFile(documents: readonly string[]): string {
  return documents.map((document) => schemaLine() + document).join('---\n');
}

/**
 * Creates a policy file and its folder.
 * @throws Problem, whose message ends with `fix`, if the file exists or cannot be written.
 */
export function createPolicyFile(file: string, documents: readonly string[], fix: string): void {
  try {
    makeFolderSync(dirname(file));
    writeFileSync(file, toPolicyFile(documents), { flag: 'wx' });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new Problem('UNAVAILABLE', `failed to write ${file} (${code}): ${fix}`, error);
  }
}
