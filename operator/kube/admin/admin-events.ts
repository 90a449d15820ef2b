// Records stops, approvals and budget changes as Kubernetes events in their namespace.
//
// Events are widely readable, so they never include a user, session, claim, tag or call argument.

import { type Approval, describeOrigin } from '../../../core/approvals/approval.ts';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import { namespaceOfBucket, valuesOfBucket } from '../../../core/budgets/budget-search.ts';
import { describeKeys } from '../../../core/budgets/incident.ts';
import { toTimestamp } from '../../../core/common/timestamp.ts';
import { toKubectlCommand } from '../../../core/notices/notice.ts';
import { describeAmount } from '../../../core/page/amount-words.ts';
import { namespaceOfStop } from '../../../core/page/causes.ts';
import { describeRecipient } from '../../../core/page/key-words.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { targetInWords } from '../../../core/stops/target-words.ts';
import type { AdminEvent } from '../../../lib/admin/admin-event.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { type Events, type EventText, isPersonal } from '../api/events.ts';
import { toAgentBounds } from '../pods/agent-events.ts';

/** An event and its namespace, which is undefined if the event affects several namespaces. */
type PlacedEvent = EventText & { readonly namespace: string | undefined };

const MAX_MESSAGE = 1_024;

/**
 * Records an admin event. Events that affect several namespaces go to `ownNamespace` rather than `default`, which a
 * team might be able to read.
 */
export function recordAdminEvent(
  events: Pick<Events, 'record' | 'write'>,
  ownNamespace: string,
  event: AdminEvent,
): void {
  const { namespace = ownNamespace, message, ...text } = describe(event);
  // The API server accepts an event outside `default` only if its object is in that namespace.
  const object = { apiVersion: 'v1', kind: 'Namespace', namespace, name: namespace };
  const printable = { ...text, message: toPrintable(message, MAX_MESSAGE) };
  // Agents create approval requests, so those events are bounded.
  if (event.kind === 'approval' && event.approval.state === 'open')
    events.record(object, printable, toAgentBounds(text.reason, namespace, event.approval.id));
  else events.write(object, printable);
}

function describe(event: AdminEvent): PlacedEvent {
  switch (event.kind) {
    case 'stop':
      return describeStop(event.action);
    case 'approval':
      return describeApproval(event.approval);
    case 'budget':
      return describeBudget(event);
    case 'refund':
      return describeRefund(event);
  }
}

function describeStop(action: StopAction): PlacedEvent {
  const { kind, by, untilMs, reason } = action;
  const [namespace, target] = [namespaceOfStop(action), targetInWords(withoutPeople(action.target))];
  const origin = action.recoveredAtMs === undefined ? '' : 'recovered after etcd lost data: ';
  if (kind === 'resume')
    return { namespace, type: 'Normal', reason: 'Resumed', message: `${origin}${by} resumed ${target}` };
  const until = Number.isFinite(untilMs) ? ` until ${toTimestamp(untilMs)}` : '';
  const message = `${origin}${by} stopped ${target}${until}${reason && `: ${reason}`}`;
  return { namespace, type: 'Warning', reason: 'Stopped', message };
}

function describeApproval(approval: Approval): PlacedEvent {
  const { id, namespace, agent, state, by, what, budget, remember } = approval;
  const requested =
    budget === undefined ? `a call to ${what}` : `a top-up of ${partsOfRule(budget.rule).label}`;
  const request = `request ${id} from agent ${agent}${describeOrigin(approval)} for ${requested}`;
  const placed = { namespace, type: 'Normal' } as const;
  if (state === 'open')
    return {
      ...placed,
      reason: 'ApprovalRequested',
      message: `${request} is waiting for approval: run ${toKubectlCommand('approvals', namespace)}`,
    };
  const [denied, scope] = remember
    ? ['withdrew the approval of', ` (remember: ${remember})`]
    : ['denied', ''];
  return state === 'denied'
    ? { ...placed, reason: 'ApprovalDenied', message: `${by} ${denied} ${request}` }
    : { ...placed, reason: 'ApprovalGranted', message: `${by} approved ${request}${scope}` };
}

function describeBudget({ action, units }: Extract<AdminEvent, { kind: 'budget' }>): PlacedEvent {
  const { label, unit = 'Requests' } = partsOfRule(action.bucket.ruleId);
  const budget = `${label} for ${describeRecipient({ key: withoutPeople(valuesOfBucket(action.bucket)) })}`;
  const amount = describeAmount(unit, units);
  const { reason, did } = {
    add: { reason: 'BudgetToppedUp', did: `added ${amount} to ${budget}` },
    reset: { reason: 'BudgetReset', did: `reset ${budget}, which added ${amount}` },
    undo: { reason: 'BudgetTakenBack', did: `removed ${amount} from ${budget}` },
  }[action.kind];
  const message = `${action.by} ${did}${action.reason && `: ${action.reason}`}`;
  return { namespace: namespaceOfBucket(action.bucket), type: 'Normal', reason, message };
}

function describeRefund({
  total: { first, keys, units },
}: Extract<AdminEvent, { kind: 'refund' }>): PlacedEvent {
  const { by, reason, bucket } = first.act;
  const { namespace, label, unit = 'Requests' } = partsOfRule(bucket.ruleId);
  const refund = `${describeAmount(unit, units)} of incident ${first.incident} to ${describeKeys(keys)} of ${label}`;
  const message = `${by} refunded ${refund}${reason && `: ${reason}`}`;
  return { namespace, type: 'Normal', reason: 'BudgetToppedUp', message };
}

function withoutPeople(parts: Readonly<Record<string, string | undefined>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(parts).map(([part, value = '']) => [
      part,
      isPersonal(part === 'key' ? value : part) ? '(hidden)' : value,
    ]),
  );
}
