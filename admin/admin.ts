// The HTTP routes with which people list and answer approvals. `run` and `serve` have them, and a replica's health
// port.

import type { PersonAnswer } from '../core/approval/approval.ts';
import type { AnswerOutcome } from '../core/approval/approval-list.ts';
import type { PrivateRoutes } from '../runtime/health-server.ts';
import { toPrintable } from '../runtime/printable.ts';
import type { ApprovalKeeper } from './approval-keeper.ts';

const MAX_NAME = 128;

/** Sanitizes the name of the person who answers, for the record. */
export function toAnswerer(name: unknown): string {
  return (typeof name === 'string' && toPrintable(name, MAX_NAME)) || 'unknown';
}

/** The path and query that give this answer. */
export function toAnswerPath({ id, isYes, by, amount }: PersonAnswer): string {
  const query = new URLSearchParams({ id, by, ...(amount !== undefined && { amount }) });
  return `/v1/approvals/${isYes ? 'approve' : 'deny'}?${query}`;
}

/** The views return lists of `Approval`. The actions return an `AnswerOutcome`. */
export function approvalRoutes(keeper: ApprovalKeeper): PrivateRoutes {
  const answer =
    (isYes: boolean) =>
    (query: URLSearchParams): Promise<AnswerOutcome> =>
      keeper.answer({
        isYes,
        id: query.get('id') ?? '',
        by: toAnswerer(query.get('by')),
        amount: query.get('amount') ?? undefined,
      });
  return {
    views: { '/v1/approvals': () => keeper.list(), '/v1/approvals/history': () => keeper.history() },
    actions: { '/v1/approvals/approve': answer(true), '/v1/approvals/deny': answer(false) },
  };
}
