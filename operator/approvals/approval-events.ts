// The events that the approval webhook receives, as CloudEvents 1.0.

import { type Approval, BY_EXPIRY } from '../../core/approvals/approval.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';

/** An event in its JSON form. A repeated delivery has the same `id`. */
export type ApprovalEvent = { readonly id: string; readonly [field: string]: unknown };

/** Returns the event that announces an open request. It contains the arguments of the call. */
export function toRequestedEvent(request: Approval): ApprovalEvent {
  const { id, shown, budget, askedMs, untilMs } = request;
  const data = { ...(budget === undefined && { shown }), until: new Date(untilMs).toISOString() };
  return toEvent(request, { id, type: 'requested', atMs: askedMs, data });
}

/** Returns the event that reports a verdict, or an expiry. A verdict that replaces another is a new event. */
export function toDecidedEvent(request: Approval): ApprovalEvent {
  const { id, state, by, answeredMs } = request;
  const verdict = state === 'denied' ? 'denied' : 'approved';
  const data = by === BY_EXPIRY ? { verdict: 'expired' } : { verdict, by };
  return toEvent(request, {
    id: `${id}-${answeredMs}-${data.verdict}`,
    type: 'decided',
    atMs: answeredMs,
    data,
  });
}

function toEvent(
  { id, namespace, agent, user, session, pod, workload, policy, what, budget }: Approval,
  event: { readonly id: string; readonly type: string; readonly atMs: number; readonly data: object },
): ApprovalEvent {
  const amount = budget && { amount: String(toAmountOf(budget.unit, budget.amount)), unit: budget.unit };
  return {
    specversion: '1.0',
    id: event.id,
    source: `urn:flyball:${namespace}`,
    type: `dev.flyball.approval.${event.type}.v1`,
    subject: id,
    time: new Date(event.atMs).toISOString(),
    data: { id, namespace, agent, user, session, pod, workload, policy, what, ...amount, ...event.data },
  };
}
