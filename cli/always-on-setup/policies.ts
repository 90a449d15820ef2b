// Creates or updates the always-on policies from the flags and prompts of `flyball always-on on`.

import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isScalar, type Scalar, visit } from 'yaml';
import { attempt } from '../../core/common/attempt.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Terminal } from '../command/command.ts';
import { readText } from '../command/local-files.ts';
import {
  ASK,
  isRiskyTools,
  RISKY_TOOLS_FILE,
  RISKY_TOOLS_OFFER,
  renderRiskyTools,
} from '../init/risky-tools.ts';
import {
  ALWAYS_ON_POLICY,
  BUDGET_NAME,
  CALLS_PER_MINUTE,
  canPrompt,
  createPolicyFile,
  DAILY_USD,
  pathExists,
  readRules,
  renderStarter,
  STARTER_FILE,
  toPolicyFile,
  withoutDollarSign,
} from '../init/starter-policy.ts';
import { describeProblems } from '../policy/load-words.ts';
import { readPolicyFiles } from '../policy/policy-directory.ts';
import { isPolicyFileName } from '../policy/policy-file-name.ts';
import { parseDocuments } from '../policy/yaml-document.ts';

/** The values of the flags. Each is undefined if its flag is absent. */
export type Answers = { readonly dailyUsd: string | undefined; readonly ask: boolean | undefined };

/** Changes one file, and returns a line that says so. */
export type Edit = () => string;

type Setup = {
  readonly folder: string;
  readonly policies: readonly Policy[];
  readonly prompt: Terminal | undefined;
};

const CHECK_FOLDER = 'check its folder';

/**
 * Prompts for missing answers, and returns the edits without applying them. Existing policies change only as far as an
 * answer requires.
 * @throws Problem if an answer or an existing policy is invalid, or if the edit would discard the user's own changes.
 */
export async function planPolicies(
  folder: string,
  { dailyUsd, ask }: Answers,
  terminal: Terminal,
): Promise<Edit[]> {
  const setup = {
    folder,
    policies: await readPolicies(folder),
    prompt: canPrompt(terminal) ? terminal : undefined,
  };
  return [...(await planBudget(dailyUsd, setup)), ...(await planRiskyTools(ask, setup))];
}

async function readPolicies(folder: string): Promise<readonly Policy[]> {
  if (!attempt(() => readdirSync(folder))?.some(isPolicyFileName)) return [];
  const load = await readPolicyFiles(folder);
  if (load.kind === 'loaded') return load.policies;
  throw new Problem(
    'CONFLICT',
    `no agent would start, because the policies are invalid:\n${describeProblems(load).trimEnd()}`,
  );
}

async function planBudget(
  dailyUsd: string | undefined,
  { folder, policies, prompt }: Setup,
): Promise<Edit[]> {
  if (dailyUsd === undefined && policies.length > 0) return [];
  const budget = await readRules(
    DAILY_USD,
    dailyUsd ?? DAILY_USD.default,
    dailyUsd === undefined ? prompt : undefined,
  );
  const file = join(folder, STARTER_FILE);
  if (dailyUsd !== undefined && pathExists(file)) return planAmount(file, withoutDollarSign(dailyUsd));
  if (policies.some(({ name }) => name === ALWAYS_ON_POLICY)) throw cannotSetAmount(file);
  const rate = await readRules(CALLS_PER_MINUTE, CALLS_PER_MINUTE.default);
  return [toCreation(file, renderStarter(ALWAYS_ON_POLICY, [...budget, ...rate]))];
}

/** Replaces only the amount, so that the user's comments and layout remain. */
function planAmount(file: string, dollars: string): Edit[] {
  const text = readText(file);
  const [amount, ...others] = findAmounts(text);
  if (!amount?.range || others.length > 0) throw cannotSetAmount(file);
  if (String(amount.value) === dollars) return [];
  const changed = `${text.slice(0, amount.range[0])}"${dollars}"${text.slice(amount.range[1])}`;
  return [
    () => {
      writeFileSync(file, changed);
      return `changed the daily budget in ${file}`;
    },
  ];
}

function findAmounts(text: string): Scalar[] {
  const amounts: Scalar[] = [];
  for (const { parsed } of parseDocuments(text, {}))
    visit(parsed, {
      Map: (_, limit) => {
        const amount = limit.getIn(['budget', 'limit'], true);
        const isDaily = limit.get('unit') === 'USD' && limit.getIn(['budget', 'period']) === 'Day';
        if (limit.get('name') === BUDGET_NAME && isDaily && isScalar(amount)) amounts.push(amount);
      },
    });
  return amounts;
}

function cannotSetAmount(file: string): Problem {
  return new Problem(
    'CONFLICT',
    `${DAILY_USD.flag}: ${file} does not have exactly one daily budget in dollars named ${BUDGET_NAME}: edit your policies instead`,
  );
}

async function planRiskyTools(
  ask: boolean | undefined,
  { folder, policies, prompt }: Setup,
): Promise<Edit[]> {
  const file = join(folder, RISKY_TOOLS_FILE);
  const existing = policies.find(isRiskyTools);
  if (existing === undefined) {
    // A script that only turns existing policies back on must not gain rules.
    const isWanted = ask ?? (prompt ? await promptForConsent(prompt) : policies.length === 0);
    return isWanted ? [toCreation(file, renderRiskyTools(ALWAYS_ON_POLICY))] : [];
  }
  if (ask !== false) return [];
  if (readText(file) !== toPolicyFile([renderRiskyTools(ALWAYS_ON_POLICY)]))
    throw new Problem(
      'CONFLICT',
      `${ASK.flag}=false: the policy ${existing.name} may contain your own changes: remove it from ${folder} yourself`,
    );
  return [
    () => {
      rmSync(file);
      return `removed ${file}`;
    },
  ];
}

async function promptForConsent(terminal: Terminal): Promise<boolean> {
  terminal.err(RISKY_TOOLS_OFFER);
  for (;;) {
    const typed = (await terminal.readLine('Ask you before such actions? [Y/n]: ')).trim();
    if (/^(?:y|yes|no?|)$/i.test(typed)) return !/^n/i.test(typed);
  }
}

function toCreation(file: string, policy: string): Edit {
  return () => {
    createPolicyFile(file, [policy], CHECK_FOLDER);
    return `wrote ${file}`;
  };
}
