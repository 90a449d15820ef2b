// `kubectl flyball budget`.

import { string } from '../../runtime/setting-parsers.ts';
import {
  BUDGET_DESCRIPTION,
  BUDGET_FLAGS,
  readBudgetArguments,
  runBudgetCommand,
  toUsage,
} from '../budget/budget-actions.ts';
import { controlBudgets } from '../budget/budget-store.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

export const clusterBudget = clusterCommand({
  name: 'budget',
  summary: 'add a one-time amount to a budget, or reset it',
  group: 'intervene',
  exitCodes: { 1: 'the change was rejected' },
  usage: toUsage('[-n NAMESPACE]'),
  description: `${BUDGET_DESCRIPTION}\nOf a ClusterRateLimitPolicy LIMIT is /POLICY/LIMIT. It needs the right to forward ports to an operator.`,
  examples: [
    ['kubectl flyball budget add team/day 50 --agent researcher -n team-a', '$50 more for researcher today'],
    ['kubectl flyball budget history', 'who gave what in any namespace, newest last'],
  ],
  table: {
    ...BUDGET_FLAGS,
    namespace: {
      flag: '--namespace',
      short: '-n',
      parser: string('NAME'),
      doc: 'The namespace of POLICY/LIMIT; by default that of the context.',
    },
    ...KUBECTL_SETTINGS,
  },
  run: async ({ settings, words, rest, terminal }) => {
    const wish = readBudgetArguments([...words, ...rest], settings);
    const kubectl = new Kubectl(settings);
    const [namespace, by] = await Promise.all([
      settings.namespace ?? kubectl.currentNamespace(),
      kubectl.currentUser(),
    ]);
    const limit = wish.limit.split('/').length === 2 ? `${namespace}/${wish.limit}` : wish.limit;
    const toCommand = (typed: string): string => `kubectl flyball budget ${typed}`;
    return withReadyOperator(kubectl, (health) =>
      runBudgetCommand(
        { by, store: controlBudgets(health), terminal, toCommand },
        { ...wish, limit },
        settings,
      ),
    );
  },
});
