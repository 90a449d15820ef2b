// Serves a sidecar's approval requests. The namespace and the pod always come from the stream, never from the request.

import { create } from '@bufbuild/protobuf';
import {
  type ApprovalVerdict,
  type ExhaustedBudget,
  MAX_WHOLE_CALL,
  type Question,
} from '../../core/approvals/approval.ts';
import { parseQuestion } from '../../core/approvals/parse-approval.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { valuesOf } from '../../core/budgets/budget-search.ts';
import { namespaceOfRule } from '../../core/policy/plan.ts';
import type { ApprovalService } from '../../lib/admin/approval-keeper.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import {
  type ApprovalReply,
  ApprovalReplySchema,
  type ApprovalRequest,
} from '../../proto/gen/flyball/v1/approval_pb.ts';
import { parseJsonMap } from '../store/json-map.ts';

type Origin = Pick<Question, 'pod' | 'workload'>;

const CLAIM = /^[\w-]{16,64}$/;

/** The maximum size of an approval request. With `MAX_OPEN`, it bounds what a namespace can store. */
const MAX_QUESTION_BYTES = 6_000;

/** Handles one approval request from a sidecar. Never rejects. `origin` is the sidecar's pod, if it has one. */
export async function handleApprovalRequest(
  service: ApprovalService,
  namespace: string,
  request: ApprovalRequest,
  origin: Origin = {},
): Promise<ApprovalReply> {
  const reply = await perform(service, namespace, request, origin).then(
    (verdict) =>
      verdict && {
        verdict: verdict.kind,
        id: verdict.id,
        by: verdict.by,
        counted: [...(verdict.counted ?? [])],
      },
    (error: unknown) => ({ problem: toProblem(error).message }),
  );
  return create(ApprovalReplySchema, { ...reply, number: request.number });
}

async function perform(
  service: ApprovalService,
  namespace: string,
  { question: json, claim, wholeCall }: ApprovalRequest,
  origin: Origin,
): Promise<ApprovalVerdict | undefined> {
  if (!CLAIM.test(claim)) throw new Problem('INVALID', 'claim must be 16 to 64 letters, digits or dashes');
  if (json === '') return service.release(namespace, claim).then(() => undefined);
  const question =
    Buffer.byteLength(json) > MAX_QUESTION_BYTES ? undefined : parseQuestion(parseJsonMap(json));
  if (question === undefined)
    throw new Problem('INVALID', 'invalid approval request: question is malformed or too large');
  if (question.budget !== undefined) checkBudget(question.budget, namespace);
  // A gateway's pod is not the caller's.
  const { pod, workload }: Origin = question.isOfMember ? {} : origin;
  const toWholeCall = wholeCall === '' ? undefined : () => wholeCall.slice(0, MAX_WHOLE_CALL);
  return service.consult({ ...question, namespace, pod, workload }, claim, toWholeCall);
}

/**
 * Checks that the budget belongs to this namespace, and that an approval would add the amount shown to the approver.
 * Throws a Problem if either check fails.
 */
function checkBudget({ rule, key, unit }: ExhaustedBudget, namespace: string): void {
  const parts = partsOfRule(rule);
  const owners = [parts.namespace, valuesOf(parts.per, key).tenant];
  if (owners.some((owner) => owner !== undefined && owner !== namespace))
    throw new Problem('FORBIDDEN', 'the budget belongs to another namespace');
  if (parts.namespace !== namespaceOfRule(rule) || parts.unit !== unit)
    throw new Problem('INVALID', 'invalid approval request: unknown rule kind or mismatched unit');
}
