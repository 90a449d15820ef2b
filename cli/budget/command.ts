// `flyball budget`.

import { quoted } from '../../core/stop/target-words.ts';
import { Problem } from '../../runtime/problem.ts';
import { string, url } from '../../runtime/setting-parsers.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { checkHasState } from '../command/state-folder.ts';
import { systemUser } from '../command/system-user.ts';
import {
  BUDGET_DESCRIPTION,
  BUDGET_FLAGS,
  readBudgetArguments,
  runBudgetCommand,
  toUsage,
} from './budget-actions.ts';
import { controlBudgets } from './budget-store.ts';
import { machineBudgets } from './machine-budgets.ts';

const PLACE = {
  control: {
    flag: '--control',
    parser: url('http://127.0.0.1:15592'),
    doc: 'The health address of any control replica: for its budgets, instead of those of this machine.',
  },
  state: { flag: '--state', parser: string('DIR'), doc: 'The directory that run or serve was given.' },
  pid: {
    flag: '--pid',
    parser: string('PID'),
    doc: 'The run or serve, where several have a budget of this name.',
  },
} as const;

export const budget = reportingProblems('flyball', {
  name: 'budget',
  summary: 'add a one-time amount to a budget, or reset it',
  group: 'intervene',
  exitCodes: { 1: 'the change was rejected' },
  usage: toUsage('[--control URL]'),
  description: `${BUDGET_DESCRIPTION}\nA flyball run or serve that has the budget needs the code that its terminal showed. It is read from standard input.`,
  examples: [
    ['flyball budget add budget/day 2.50 --agent coder', '$2.50 more for coder today'],
    ['flyball budget reset budget/day --agent coder', 'its whole limit is left again'],
    ['flyball budget history', 'who gave what, newest last'],
  ],
  table: { ...BUDGET_FLAGS, ...PLACE },
  run: async ({ settings, words, rest, terminal }) => {
    const wish = readBudgetArguments([...words, ...rest], settings);
    const { control, state, pid } = settings;
    const places = Object.entries({ control: control?.origin, state, pid }).flatMap(([flag, value]) =>
      value === undefined ? [] : [` --${flag} ${quoted(String(value))}`],
    );
    if (places.length > 1) throw new Problem('INVALID', 'give only one of --control, --state and --pid');
    checkHasState(state, 'leave it out, or choose the running process with --pid PID');
    const store = control === undefined ? machineBudgets(terminal, settings) : controlBudgets(control);
    const toCommand = (typed: string): string => `flyball budget ${typed}${places.join('')}`;
    return runBudgetCommand({ by: systemUser(), store, terminal, toCommand }, wish, settings);
  },
});
