// Approves or denies requests from the web UI, individually or for an entire row. The first verdict wins. Failures
// reject with a Problem.

import type { Approval } from '../../core/approvals/approval.ts';
import type { VerdictOutcome } from '../../core/approvals/approval-list.ts';
import { toExtraAmount } from '../../core/approvals/budget-question.ts';
import { describeScope } from '../../core/approvals/remembered.ts';
import { toVisible } from '../../core/approvals/shown-call.ts';
import type { ActionReply, CallReply, VerdictRequest } from '../../core/page/action-api.ts';
import { findShownRemembered, toRememberedRow } from '../../core/page/activity.ts';
import { describeAmount } from '../../core/page/amount-words.ts';
import { requestsOf } from '../../core/page/blocked.ts';
import { namespaceOfRequest } from '../../core/page/causes.ts';
import { reaches, type ViewerContext } from '../../core/page/viewer-context.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { checkRight } from '../../lib/admin/rights.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { type ActionContext, toConflict } from './action-context.ts';
import { revertTopUps } from './budget-actions.ts';
import type { PageSource } from './page-source.ts';
import { toUndoToken } from './undo-token.ts';

const MAX_REMEMBERED = 200;

/** Approves or denies requests. An `amount` for several requests is divided equally among them. */
export async function submitVerdict(
  acting: ActionContext,
  id: string,
  { allow, amount, remember }: VerdictRequest,
): Promise<ActionReply> {
  const { source, by } = acting;
  const open = findRequests(acting, id, (await source.state()).approvals).filter(
    ({ state }) => state === 'open',
  );
  if (open.length === 0)
    throw toAlreadyDecided(acting, findRequests(acting, id, (await source.actions()).answers).at(-1));
  for (const request of open) checkRight(acting.context.acts, namespaceOfRequest(request));
  const outcomes: VerdictOutcome[] = [];
  for (const { id, budget } of open) {
    const each = amount && String(toAmountOf(budget?.unit ?? 'Requests', Math.floor(amount / open.length)));
    outcomes.push(await source.answer({ id, isYes: allow, by, amount: each || undefined, remember }, true));
  }
  const [first] = outcomes;
  if (first?.outcome === 'invalid')
    throw new Problem('INVALID', `"${remember ? 'remember' : 'amount'}" ${first.problem}.`);
  return toReply(acting, outcomes, allow);
}

/** Returns the whole tool call of an open request to a viewer who may read its namespace. */
export async function readWholeCall(
  source: PageSource,
  { reads }: ViewerContext,
  id: string,
): Promise<CallReply> {
  const { approvals } = await source.state();
  const mayRead = approvals.some((each) => each.id === id && reaches(reads, each.namespace));
  const toolArguments = mayRead ? await source.approvalCall(id) : undefined;
  if (toolArguments === undefined) throw toNotFound();
  return { toolArguments };
}

function toNotFound(): Problem {
  return new Problem('NOT_FOUND', 'Approval request not found: it may have ended.');
}

function toReply(acting: ActionContext, outcomes: readonly VerdictOutcome[], allow: boolean): ActionReply {
  const done = outcomes.flatMap((each) => (each.outcome === 'done' ? [each.approval] : []));
  const [first] = done;
  if (first === undefined) throw toFailure(acting, outcomes[0]);
  const others =
    done.length < outcomes.length
      ? ` ${outcomes.length - done.length} could no longer be approved or denied.`
      : '';
  const recipient = done.length === 1 ? first.agent : `${done.length} requests`;
  if (first.remember !== undefined)
    return {
      message: `Allowed ${toVisible(describeScope(first, first.remember))}.`,
      undo: toUndoToken({ of: 'remembered', id: first.id }),
    };
  // No undo: a denied request cannot be reopened, and an approved tool call starts immediately.
  if (!allow || first.budget === undefined)
    return {
      message: `${allow ? 'Allowed the tool call for' : 'Denied'} ${recipient}.${others}`,
      undo: null,
    };
  const sum = done.reduce((all, { budget }) => all + (budget?.amount ?? 0), 0);
  return {
    message: `Allowed ${describeAmount(first.budget.unit, sum)} more for ${recipient}.${others}`,
    undo: toUndoToken({ of: 'answers', ids: done.map((each) => each.id) }),
  };
}

/** Reverts the unspent part of the top-ups granted by these approvals. */
export async function undoVerdicts(acting: ActionContext, ids: readonly string[]): Promise<ActionReply> {
  const wanted = new Set(ids);
  const verdicts = (await acting.source.actions()).answers.filter(
    ({ id, namespace }) => wanted.has(id) && reaches(acting.context.reads, namespace),
  );
  return revertTopUps(
    acting,
    verdicts.flatMap((each) => toExtraAmount(each) ?? []),
  );
}

/** Lists the remembered approvals for the Activity view. Each has an undo token if the viewer may withdraw it. */
export function listRemembered(approvals: readonly Approval[], context: ViewerContext) {
  const shown = findShownRemembered(approvals, context);
  const remembered = shown.slice(0, MAX_REMEMBERED).map((each) => ({
    ...toRememberedRow(each),
    undo: reaches(context.acts, namespaceOfRequest(each))
      ? toUndoToken({ of: 'remembered', id: each.id })
      : undefined,
  }));
  return { remembered, rememberedNotListed: shown.length - remembered.length };
}

/** Withdraws a remembered approval. */
export async function withdraw({ source, context, by }: ActionContext, id: string): Promise<ActionReply> {
  const approval = (await source.approvals()).find(
    (each) => each.id === id && each.remember !== undefined && reaches(context.reads, each.namespace),
  );
  if (approval !== undefined) checkRight(context.acts, namespaceOfRequest(approval));
  if (approval === undefined || (await source.answer({ id, isYes: false, by }, false)).outcome !== 'done')
    throw new Problem('CONFLICT', 'This approval has already been withdrawn, or has expired.');
  return {
    message: `Withdrew the approval. Later calls of ${approval.agent} need approval again.`,
    undo: null,
  };
}

function findRequests({ context }: ActionContext, id: string, all: readonly Approval[]): Approval[] {
  return requestsOf(id, all, context).filter(({ namespace }) => reaches(context.shown, namespace));
}

function toFailure(acting: ActionContext, outcome: VerdictOutcome | undefined): Problem {
  if (outcome?.outcome === 'failed')
    return new Problem('UNAVAILABLE', `The verdict was recorded, but ${outcome.problem}.`);
  return toAlreadyDecided(acting, outcome && 'approval' in outcome ? outcome.approval : undefined);
}

function toAlreadyDecided(acting: ActionContext, first: Approval | undefined): Problem {
  if (first === undefined) return toNotFound();
  return toConflict(
    acting,
    first.by,
    first.state === 'denied' ? 'denied it' : 'allowed it',
    first.answeredMs,
  );
}
