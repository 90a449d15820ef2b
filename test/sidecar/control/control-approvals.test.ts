// Tests approvals when the control plane stores a change but its reply to the sidecar is lost.

import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { ApprovalKeeper } from '../../../lib/admin/approval-keeper.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { handleApprovalRequest } from '../../../operator/approvals/approval-requests.ts';
import { ApprovalRequestSchema } from '../../../proto/gen/flyball/v1/approval_pb.ts';
import { ControlApprovals } from '../../../sidecar/control/control-approvals.ts';
import type { ReplicaStream } from '../../../sidecar/control/link/replica-stream.ts';
import { LocalApprovalStore } from '../../../sidecar/steps/approvals/local-approval-store.ts';
import { SILENT } from '../../silent-log.ts';
import { testClock } from '../../time/test-clock.ts';

const QUESTION = {
  namespace: 'a',
  agent: 'b',
  user: 'c',
  policy: 'a/p',
  what: 'pay',
  digest: 'd',
  shown: '',
};
const [FIRST, SECOND, THIRD] = ['1'.repeat(16), '2'.repeat(16), '3'.repeat(16)];

it.each([
  ['its call', FIRST],
  ['the retry of its call', SECOND],
])('an approval whose reply was lost can be claimed only by %s', async (_name, claim) => {
  const keeper = new ApprovalKeeper({
    store: new LocalApprovalStore(undefined, SILENT),
    clock: createClock(),
    budgets: { act: () => ({ outcome: 'unknown' }) },
    onVerdict: () => undefined,
  });
  const problems = ['', 'etcd does not answer'];
  const send: ReplicaStream['send'] = async ({ message }) => {
    if (message?.case !== 'approvalRequest') return;
    const reply = await handleApprovalRequest(keeper, 'a', create(ApprovalRequestSchema, message.value));
    service.handleReply({ ...reply, problem: problems.shift() ?? '' });
  };
  const stream = { isFull: false, send } as ReplicaStream;
  const service = new ControlApprovals(() => [stream], testClock());
  const { id } = await service.consult(QUESTION, FIRST);
  await keeper.recordVerdict({ id, isYes: true, by: 'bob' });
  await expect(service.consult(QUESTION, FIRST)).rejects.toThrow('etcd');
  expect(await service.consult(QUESTION, claim)).toMatchObject({ kind: 'yes', id });
  expect(await service.consult(QUESTION, THIRD)).toMatchObject({ kind: 'open' });
});
