// The flags of `flyball run` that set limits without a policy file.

import { parseAmount } from '../../../core/policy/value/amount.ts';
import { boolean, count, type SettingParser, string } from '../../../lib/runtime/setting-parsers.ts';

/** Per-run and daily dollar amounts, in policy syntax. */
type Budgets = { readonly run?: string; readonly day?: string };

const BUDGET_HINT = 'dollars for this run, such as 2.50, or dollars per day, such as 5/day';

const BUDGETS: SettingParser<Budgets> = {
  form: 'DOLLARS[/day]',
  hint: BUDGET_HINT,
  secret: false,
  // Do not split on commas, so that a decimal comma is an error instead of two budgets.
  separator: '\n',
  parse: (text) => {
    const value: { run?: string; day?: string } = {};
    for (const each of text.split('\n')) {
      const [, dollars = '', perDay] = /^\$?(\d+(?:\.\d+)?)(\/day)?$/i.exec(each) ?? [];
      if (dollars === '')
        return { kind: 'invalid', problem: `is not a valid budget; must be ${BUDGET_HINT}` };
      if (parseAmount('USD', dollars).kind === 'invalid')
        return { kind: 'invalid', problem: 'is too large, or has more than six decimal places' };
      const period = perDay === undefined ? 'run' : 'day';
      if (period in value)
        return { kind: 'invalid', problem: `has two budgets for the ${period}; specify only one` };
      value[period] = dollars;
    }
    return { kind: 'valid', value };
  },
};

const PERCENT: SettingParser<number> = {
  ...count(1, 100),
  form: 'PERCENT',
  parse: (text) => count(1, 100).parse(text.replace(/ ?%$/, '')),
};

/**
 * These flags have no environment variables, because a nested run inside COMMAND would inherit them as its own limits.
 */
export const LIMIT_FLAGS = {
  budget: {
    flag: '--budget',
    parser: BUDGETS,
    doc:
      'A budget in dollars for this run, or per day if you add /day. To set both, repeat the flag. An ' +
      "agent's daily budget is shared by all runs that set one. The last call can exceed a budget, " +
      'because the cost of a call is known only when it ends. If parallel calls might exceed the budget ' +
      'together, some of them wait.',
  },
  planCeiling: {
    flag: '--plan-ceiling',
    parser: PERCENT,
    doc: 'On a Claude or ChatGPT subscription, deny model calls once this percentage of the 5-hour or weekly quota is used, until the quota resets. The percentage covers the whole account, not only this run.',
  },
  callsPerMinute: {
    flag: '--calls-per-minute',
    parser: count(0, 1_000_000),
    doc: 'Maximum number of model calls in any minute of this run.',
  },
  denyTools: {
    flag: '--deny-tools',
    parser: {
      ...string('GLOB,...'),
      hint: 'comma-separated tool names or actions, such as send_*,action:DeleteFiles',
    },
    doc: 'Tools that the agent may not call, as globs. You can also name an action: for example, action:DeleteFiles denies file deletion, even by common shell commands such as rm. Other actions include SendMail, MakePayments and ForcePush. See docs/reference/policy.md#actions.',
  },
} as const;

export const PRINT_POLICY = {
  flag: '--print-policy',
  parser: boolean(),
  default: 'false',
  doc: 'Print the policy generated from --budget, --plan-ceiling, --calls-per-minute and --deny-tools as YAML, and exit. COMMAND is not run.',
} as const;

/** The limit flags among the `given` settings, as the user spelled them. */
export function givenLimitFlags(given: ReadonlyMap<string, string>): string[] {
  return Object.keys(LIMIT_FLAGS).flatMap((name) => given.get(name) ?? []);
}

/**
 * Returns an error message if the limit flags conflict with the other `given` settings, or undefined if they do not.
 */
export function limitFlagsProblem(given: ReadonlyMap<string, string>): string | undefined {
  const [flag] = givenLimitFlags(given);
  const control = given.get('control');
  return flag === undefined || control === undefined
    ? undefined
    : `${flag} cannot be combined with ${control}, because the control plane stores all policies and budgets of its sidecars: add the output of --print-policy to its policies, or start flyball serve with ${control} and use --join`;
}
