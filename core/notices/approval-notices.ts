// Notices about open approval requests. They never contain the arguments of a call.

import { type Approval, describeOrigin } from '../approvals/approval.ts';
import { partsOfRule } from '../budgets/budget-name.ts';
import { UNKNOWN } from '../call/call.ts';
import { describeAmount } from '../page/amount-words.ts';
import type { Notice, ToCommand } from './notice.ts';
import { summarizeByNamespace } from './storm.ts';

/** A request is announced by itself for this long, even if its namespace has many older ones. */
const NEW_MS = 300_000;

/**
 * One notice for each open request, until it is decided or expires. Many requests of a namespace are summarized, apart
 * from a few new ones.
 */
export function toApprovalNotices(open: readonly Approval[], toCommand: ToCommand, wallMs: number): Notice[] {
  const toWayOut = (namespace?: string): string =>
    `Decide them in the web UI, or list them with \`${toCommand('approvals', namespace)}\`.`;
  const summarize = (requests: readonly Approval[]): Notice[] =>
    summarizeByNamespace(
      requests.map((request) => toNotice(request, toCommand)),
      { words: 'approval requests are open', toWayOut },
      wallMs,
    );
  const [all, recent] = [summarize(open), summarize(open.filter(({ askedMs }) => wallMs < askedMs + NEW_MS))];
  const summarized = new Set(all.flatMap(({ group, isSummary }) => (isSummary ? [group] : [])));
  return [...all, ...recent.filter(({ group, isSummary }) => !isSummary && summarized.has(group))];
}

function toNotice(request: Approval, toCommand: ToCommand): Notice {
  const { id, namespace, agent, user, policy, what, budget, untilMs } = request;
  const run = (words: string): string => `\`${toCommand(words, namespace)}\``;
  const wanted = budget ? `${describeAmount(budget.unit, budget.amount)} ${what}` : `a call to ${what}`;
  const ofUser = budget === undefined && user !== UNKNOWN ? `, on behalf of user ${user}` : '';
  const isOfCluster = budget !== undefined && partsOfRule(budget.rule).namespace === undefined;
  const rights = isOfCluster ? ' A verdict requires cluster-wide permissions.' : '';
  return {
    kind: 'FlyballApprovalRequested',
    labels: { namespace, agent, policy, request: id },
    occasion: id,
    cause: `The agent ${agent}${describeOrigin(request)} needs approval for ${wanted}${ofUser}: request ${id}, policy ${policy}.`,
    wayOut: `See and decide it in the web UI. Or see it with ${run(`approvals ${id}`)}, and then run ${run(`approve ${id}`)} or ${run(`deny ${id}`)}.${rights}`,
    untilMs,
  };
}
