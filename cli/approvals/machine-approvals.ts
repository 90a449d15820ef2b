// The sources of approval requests: the running processes of this user, or a control plane.

import { toAnswerPath } from '../../admin/admin.ts';
import { replicaBody } from '../../admin/client.ts';
import { getView, postAction } from '../../admin/view-client.ts';
import type { Approval, PersonAnswer } from '../../core/approval/approval.ts';
import { parseApprovals } from '../../core/approval/parse-approval.ts';
import { Problem } from '../../runtime/problem.ts';
import { readAnswers } from '../../sidecar/steps/approvals/local-approval-store.ts';
import type { Terminal } from '../command/command.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { postConfirmed } from '../confirm/confirmed-action.ts';
import { findLocalSidecars } from '../confirm/local-sidecars.ts';
import { describeApproval } from './approval-lines.ts';

/** Every method rejects with a Problem that says what to do. */
export interface ApprovalSource {
  /** The source in messages. */
  readonly name: string;
  list(): Promise<readonly Approval[]>;
  history(): Promise<readonly Approval[]>;
  /** Resolves to the response, which should be an `AnswerOutcome` but is not validated. */
  answer(answer: PersonAnswer): Promise<unknown>;
}

/** Every `flyball run` and `serve` of this user that has no control plane. */
export function machineApprovals(terminal: Terminal): ApprovalSource {
  const listAll = async () => {
    const lists = findLocalSidecars(terminal.env).map(async (sidecar) => {
      const fetched = await getView(sidecar.origin, '/v1/approvals');
      return parseApprovals(fetched.kind === 'answered' ? fetched.body : []).map((approval) => ({
        sidecar,
        approval,
      }));
    });
    return (await Promise.all(lists)).flat();
  };
  return {
    name: 'at a flyball run or serve on this machine (for a control plane give --control URL)',
    list: async () => (await listAll()).map(({ approval }) => approval),
    history: () => readAnswers(userStateFolder(terminal.env)),
    answer: async (answer) => {
      const found = (await listAll()).find(({ approval }) => approval.id === answer.id);
      if (found === undefined) return { outcome: 'unknown' };
      terminal.err(`${describeApproval(found.approval)}\n`);
      const { answers, problems } = await postConfirmed([found.sidecar], toAnswerPath(answer), terminal);
      if (problems.length > 0) throw new Problem('UNAVAILABLE', problems.join('; '));
      return answers[0];
    },
  };
}

/** A control plane, by the health address of one of its replicas. */
export function controlApprovals(control: URL): ApprovalSource {
  const list = async (path: string): Promise<Approval[]> =>
    parseApprovals(replicaBody(await getView(control, path), control, 'approvals'));
  return {
    name: 'at the control plane',
    list: () => list('/v1/approvals'),
    history: () => list('/v1/approvals/history'),
    answer: async (answer) =>
      replicaBody(await postAction(control, toAnswerPath(answer)), control, 'approvals'),
  };
}
