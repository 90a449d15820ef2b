// The `budget` command.

import { quoted } from '../../core/stops/target-words.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { namespaceFlags } from '../command/namespace-flags.ts';
import { checkHasState } from '../command/state-folder.ts';
import { adminCommand, controlFlag } from '../command/target.ts';
import {
  BUDGET_DESCRIPTION,
  BUDGET_FLAGS,
  readBudgetArguments,
  runBudgetCommand,
  toUsage,
} from './budget-actions.ts';
import { machineBudgets } from './machine-budgets.ts';

const PLACE = {
  ...controlFlag(
    'The health address of any control replica. Uses that control plane instead of this machine.',
  ),
  state: { flag: '--state', parser: string('DIR'), doc: 'The state folder that was passed to run or serve.' },
  pid: {
    flag: '--pid',
    parser: string('PID'),
    doc: 'The run or serve process, if several have a budget with this name.',
  },
} as const;

/** Flags specific to either `flyball` or `kubectl flyball`. */
type Place = { readonly [Flag in 'state' | 'pid' | 'namespace']?: string | undefined } & {
  readonly allNamespaces?: boolean;
};

export const budget = adminCommand({
  name: 'budget',
  summary: 'top up or reset a budget, or refund its write-offs',
  group: 'intervene',
  exitCodes: { 1: 'the change was rejected' },
  flyball: {
    usage: toUsage('[--control URL]'),
    description: `${BUDGET_DESCRIPTION}\nIf a flyball run, serve or control uses the budget, its confirmation code is read from standard input.`,
    examples: [
      ['flyball budget add daily-budget 2.50 --agent coder', '$2.50 more for coder today'],
      ['flyball budget reset daily-budget --agent coder', 'restore the full limit'],
      ['flyball budget history', 'list changes, newest last'],
      ['flyball budget refund 5d41402abc4b', 'refund the write-offs of an incident in that list'],
    ],
    table: { ...BUDGET_FLAGS, ...PLACE },
  },
  kubectl: {
    usage: toUsage('[-n NAMESPACE | -A]'),
    description: `${BUDGET_DESCRIPTION}\nFor a ClusterRateLimitPolicy, LIMIT is /POLICY/LIMIT and cluster-wide permissions are required. Other policies require the admin role.`,
    examples: [
      [
        'kubectl flyball budget add team/day 50 --agent researcher -n team-a',
        '$50 more for researcher today',
      ],
      ['kubectl flyball budget history', 'list changes in all namespaces, newest last'],
      ['kubectl flyball budget refund 5d41402abc4b', 'refund all write-offs of that incident'],
    ],
    table: {
      ...BUDGET_FLAGS,
      ...namespaceFlags(
        "The namespace of LIMIT; defaults to the current context's. With history and refund, only this namespace.",
        'Look for LIMIT in all namespaces that you can access. This is the default for history and refund.',
      ),
    },
  },
  run: async ({ settings, words, terminal, program }, at) => {
    const args = readBudgetArguments(words, settings);
    const { state, pid, namespace: given, allNamespaces }: Place = settings;
    const places = Object.entries({ control: at.control?.origin, state, pid }).flatMap(([flag, value]) =>
      value === undefined ? [] : [` --${flag} ${quoted(value)}`],
    );
    if (places.length > 1)
      throw new Problem('INVALID', '--control, --state and --pid are mutually exclusive');
    checkHasState(state, 'omit that setting, or select the running process with --pid PID');
    const [namespace, by] = await Promise.all([
      allNamespaces ? undefined : (given ?? at.namespace()),
      at.user(),
    ]);
    const limit = namespace === undefined ? args.limit : inNamespace(args.limit, namespace);
    const toCommand = (typed: string): string => `${program} budget ${typed}${places.join('')}`;
    return at.withAdmin(
      () => machineBudgets(terminal, { state, pid }),
      (admin) =>
        runBudgetCommand({ by, admin, terminal, namespace: given, toCommand }, { ...args, limit }, settings),
      args.verb === 'history' || args.verb === 'refund' ? given : /^([^/]+)\/[^/]*\//.exec(limit)?.[1],
    );
  },
});

/** Qualifies a limit name with the namespace, so that it cannot match a budget in another namespace. */
function inNamespace(limit: string, namespace: string): string {
  const { length } = limit.split('/');
  if (limit === '' || limit.startsWith('/') || length > 2) return limit;
  return `${namespace}/${length === 1 ? '/' : ''}${limit}`;
}
