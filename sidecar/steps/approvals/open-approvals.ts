// Sets up approvals in a sidecar. Approval requests are stored in the control plane if there is one, and otherwise in
// the sidecar.

import {
  type Approval,
  type ApproverVerdict,
  type AskedQuestion,
  type Question,
  withoutArguments,
} from '../../../core/approvals/approval.ts';
import type { VerdictOutcome } from '../../../core/approvals/approval-list.ts';
import {
  ApprovalKeeper,
  type ApprovalService,
  type KeeperParts,
} from '../../../lib/admin/approval-keeper.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { reportFull } from '../../../lib/runtime/full-tables.ts';
import type { HostProgram } from '../../call/host-program.ts';
import type { Metrics } from '../../call/metrics.ts';
import type { State } from '../../state/open-state.ts';
import { LocalApprovalStore } from './local-approval-store.ts';
import { ParkedCalls } from './parked-calls.ts';
import type { TrustKeys } from './trust-keys.ts';

type ApprovalsContext = Pick<KeeperParts, 'budgets'> & {
  readonly clock: Clock;
  readonly metrics: Metrics;
};

/** A sidecar's approval requests, for the program that hosts it. They include tool arguments. */
export type OwnApprovals = {
  /** Lists the requests without a verdict, oldest first. It is empty if a control plane stores them. */
  listOpen(): Promise<readonly Approval[]>;
  /** Lists the requests that a call is waiting for, including those in a control plane. */
  held(): readonly AskedQuestion[];
  /** See `Admin.approvalCall`. */
  wholeCall(id: string): Promise<string | undefined>;
  /** Records a verdict. Needs no confirmation code. An approval does not replace a denial that was made meanwhile. */
  decide(verdict: ApproverVerdict): Promise<VerdictOutcome>;
};

/**
 * Creates the approval service. If there is a control plane, `keeper` stays empty, because verdicts are then not
 * submitted to the sidecar.
 */
export function openApprovals(
  parts: Pick<HostProgram, 'log' | 'onEvent'> & {
    readonly state: State;
    readonly gateway?: object | undefined;
    readonly trustKeys?: TrustKeys | undefined;
  },
  { clock, metrics, budgets }: ApprovalsContext,
  control: { readonly approvals: ApprovalService; readonly usage: { reportActivity(): void } } | undefined,
): {
  readonly parked: ParkedCalls;
  readonly keeper: ApprovalKeeper;
  readonly approvals: OwnApprovals;
  openRequests(): readonly Approval[];
} {
  const local = new LocalApprovalStore(parts.state.folder, parts.log, parts.trustKeys);
  const own: ApprovalKeeper = new ApprovalKeeper({
    clock,
    store: local,
    budgets,
    isWaiting: ({ id }) => parked.held().some((held) => held.id === id),
    onFull: () => reportFull(metrics, 'approvals'),
    onVerdict: (approval) => parts.onEvent({ kind: 'approval-answered', approval }),
  });
  const store = control?.approvals ?? own;
  const toAsked = (question: Question): Question =>
    parts.gateway ? { ...question, isOfMember: true } : question;
  const service: ApprovalService = {
    consult: (question, claim, toWholeCall) => store.consult(toAsked(question), claim, toWholeCall),
    release: (namespace, claim) => store.release(namespace, claim),
  };
  const parked: ParkedCalls = new ParkedCalls(service, clock, (question, id) => {
    // Only a new request makes the store grow, so an idle sidecar needs no timer for this.
    own
      .sweep()
      .catch((error: unknown) => parts.log.debug('failed to delete finished approval requests', { error }));
    metrics.approvalRequests.at({ policy: question.policy }).add(1);
    parts.onEvent({ kind: 'approval-asked', asked: { ...withoutArguments(toAsked(question)), id } });
  });
  if (control !== undefined) parked.onHeldChange = () => control.usage.reportActivity();
  metrics.parkedCalls.observe((set) => set({}, parked.size));
  const approvals: OwnApprovals = {
    listOpen: async () => (await own.list()).filter(({ state }) => state === 'open'),
    held: () => parked.held(),
    wholeCall: (id) => own.wholeCall(id),
    decide: (verdict) => own.recordVerdict(verdict, verdict.isYes),
  };
  return { parked, keeper: own, approvals, openRequests: () => local.open(clock.wallMs()) };
}
