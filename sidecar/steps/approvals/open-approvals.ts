// Sets up approvals in a sidecar. The control plane stores the requests if there is one, otherwise the sidecar does.

import type { Clock } from '../../../runtime/clock.ts';
import type { PrivateRoutes } from '../../../runtime/health-server.ts';
import {
  ApprovalKeeper,
  type ApprovalService,
  type KeeperParts,
} from '../../../wire/approvals/approval-keeper.ts';
import { approvalRoutes } from '../../../wire/approvals/approval-routes.ts';
import type { Governor } from '../../call/governor.ts';
import type { Metrics } from '../../metrics.ts';
import type { SidecarParts } from '../../sidecar-parts.ts';
import { ApprovalGate } from './approval-gate.ts';
import { LocalApprovalStore } from './local-approval-store.ts';

type ApprovalsContext = Pick<KeeperParts, 'budgets'> & {
  readonly governor: Governor;
  readonly clock: Clock;
  readonly metrics: Metrics;
};

/** Under a control plane `routes` is empty, because requests are not answered at a sidecar. */
export function openApprovals(
  parts: Pick<SidecarParts, 'log' | 'recordFolder' | 'approvalAsked' | 'approvalAnswered'>,
  { governor, clock, metrics, budgets }: ApprovalsContext,
  control: ApprovalService | undefined,
): ApprovalGate & { readonly routes: PrivateRoutes; readonly keeper: ApprovalKeeper } {
  const own = new ApprovalKeeper({
    clock,
    books: new LocalApprovalStore(parts.recordFolder, parts.log),
    budgets,
    answered: (approval) => parts.approvalAnswered?.(approval),
  });
  const gate = new ApprovalGate({
    ...{ governor, clock, desk: control ?? own },
    opened: (question, id) => {
      metrics.approvalRequests.at({ policy: question.policy }).add(1);
      parts.approvalAsked?.({ ...question, shown: '', id });
    },
  });
  metrics.parkedCalls.observe((set) => set({}, gate.parked.size));
  return Object.assign(gate, { keeper: own, routes: control === undefined ? approvalRoutes(own) : {} });
}
