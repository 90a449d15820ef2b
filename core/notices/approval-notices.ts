// Notices about open approval requests. They never contain the arguments of a call.

import { type Approval, describeOrigin } from '../approvals/approval.ts';
import { partsOfRule } from '../budgets/budget-name.ts';
import { describeAmount } from '../page/amount-words.ts';
import type { Notice, ToCommand } from './notice.ts';
import { summarizeByNamespace } from './storm.ts';

/** One notice for each open request, until it is decided or expires. Many requests of a namespace are summarized. */
export function toApprovalNotices(open: readonly Approval[], toCommand: ToCommand, wallMs: number): Notice[] {
  const toWayOut = (namespace?: string): string =>
    `To list them, run \`${toCommand('approvals', namespace)}\`.`;
  const notices = open.map((request) => toNotice(request, toCommand));
  return summarizeByNamespace(notices, { words: 'approval requests are open', toWayOut }, wallMs);
}

function toNotice(request: Approval, toCommand: ToCommand): Notice {
  const { id, namespace, agent, policy, what, budget, untilMs } = request;
  const run = (words: string): string => `\`${toCommand(words, namespace)}\``;
  const wanted = budget ? `${describeAmount(budget.unit, budget.amount)} ${what}` : `a call to ${what}`;
  const isOfCluster = budget !== undefined && partsOfRule(budget.rule).namespace === undefined;
  const rights = isOfCluster ? ' A verdict requires cluster-wide permissions.' : '';
  return {
    kind: 'FlyballApprovalRequested',
    labels: { namespace, agent, policy, request: id },
    occasion: id,
    cause: `The agent ${agent}${describeOrigin(request)} needs approval for ${wanted}: request ${id}, policy ${policy}.`,
    wayOut: `To see the request, and whether a call is still waiting, run ${run('approvals')}. Then run ${run(`approve ${id}`)} or ${run(`deny ${id}`)}.${rights}`,
    untilMs,
  };
}
