// State transitions of approval requests, as pure functions over one book's list of requests (oldest first). The
// caller must apply one transition at a time, and persist the new list before returning the result.

import { parseAmount } from '../policy/value/amount.ts';
import {
  type Approval,
  type ApprovalVerdict,
  type ApproverVerdict,
  BY_EXPIRY,
  DEFERRED_REQUEST_MS,
  type Question,
  REQUEST_MS,
  withoutArguments,
} from './approval.ts';
import { findInTurn, findRemembered, findScopeProblem, MAX_TURNS } from './remembered.ts';

export type ApprovalList = readonly Approval[];

/**
 * The result of a transition. `list` is the new list, or the same object if nothing changed. `answered` is the request
 * that was just decided, for the audit record. `expired` are the requests that have just ended without a verdict.
 */
export type ApprovalStep<Result> = {
  readonly list: ApprovalList;
  readonly result: Result;
  readonly answered?: Approval;
  readonly expired?: ApprovalList;
};

/** Maximum number of requests that are kept for one subject in one state. The newer ones supersede the oldest. */
export const MAX_REPEATS = 64;

/**
 * The grace period for a top-up to take effect. If a budget still denies calls this soon after an approval, the top-up
 * is assumed to be in transit.
 */
export const ARRIVAL_MS = 3_000;

/**
 * A sidecar's request for a verdict. `claim` is a random token that is reused on retries. `id` is assigned to the
 * approval request if a new one is created.
 */
export type Consultation = {
  readonly question: Question;
  readonly subject: string;
  readonly claim: string;
  readonly id: string;
  /** The requests of other books in the question's namespace, whose remembered approvals apply too. */
  readonly remembered: ApprovalList;
  /** Returns the request to store, or undefined if too many are open. */
  admit(request: Approval): Approval | undefined;
};

/**
 * The result of submitting a verdict. `approval` is the request's current state. `invalid`: `amount` or `remember`
 * is invalid, and `problem` is the error text to print after that name. `failed`: the top-up was not applied.
 */
export type VerdictOutcome =
  | { readonly outcome: 'done' | 'unchanged' | 'used'; readonly approval: Approval }
  | { readonly outcome: 'unknown' }
  | { readonly outcome: 'invalid' | 'failed'; readonly problem: string };

/**
 * Returns the current verdict, creating an approval request if none exists. A tool call's approval is single-use: only
 * the first claim receives it. Later calls pass only if it is remembered for them.
 */
export function consult(
  stored: ApprovalList,
  consultation: Consultation,
  wallMs: number,
): ApprovalStep<ApprovalVerdict> {
  const list = withoutEnded(stored, wallMs);
  const own = list.filter(({ subject }) => subject === consultation.subject);
  const taken = own.find(
    ({ state, budget, claim, answeredMs }) =>
      state === 'used' &&
      (budget === undefined ? claim === consultation.claim : wallMs < answeredMs + ARRIVAL_MS),
  );
  if (taken !== undefined) return toStep(list, 'yes', taken);
  const denied = findInTurn(own, 'denied', consultation.question);
  if (denied !== undefined) return toStep(list, 'no', denied);
  // A remembered approval outlives its request, but only for the calls that it is remembered for.
  const approved = own.find(
    ({ state, isDeferred, askedMs }) => state === 'approved' && (isDeferred || wallMs < askedMs + REQUEST_MS),
  );
  if (approved !== undefined) {
    const untilMs = approved.isDeferred ? wallMs + DEFERRED_REQUEST_MS : approved.untilMs;
    const used: Approval = { ...approved, state: 'used', claim: consultation.claim, untilMs };
    return toStep(withChanged(list, used), 'yes', approved);
  }
  const open = own.find(({ state }) => state === 'open');
  const remembered = findRemembered(
    [...list, ...withoutEnded(consultation.remembered, wallMs)],
    consultation.question,
  );
  if (remembered !== undefined)
    return toStep(open ? list.filter((each) => each !== open) : list, 'yes', remembered);
  if (open !== undefined) return toStep(withTurn(list, open, consultation.question), 'open', open);
  // A second request for a call that was resumed twice would invite a second approval.
  const made = consultation.question.isDeferred && findInTurn(own, 'used', consultation.question);
  return made ? toStep(list, 'used', made) : openRequest(list, consultation, wallMs);
}

/** Records that a call of this turn waits for the request, so that a denial applies to it. */
function withTurn(list: ApprovalList, open: Approval, { turn }: Question): ApprovalList {
  const { turns = [] } = open;
  if (turn === undefined || turns.includes(turn) || turns.length >= MAX_TURNS) return list;
  return list.with(list.indexOf(open), { ...open, turns: [...turns, turn] });
}

function openRequest(
  list: ApprovalList,
  { question, subject, id, admit }: Consultation,
  wallMs: number,
): ApprovalStep<ApprovalVerdict> {
  const openMs = question.isDeferred ? DEFERRED_REQUEST_MS : REQUEST_MS;
  const untilMs = Math.min(wallMs + openMs, question.budget?.endMs ?? Number.POSITIVE_INFINITY);
  const { turn, ...asked } = question;
  const opened = admit({
    ...asked,
    ...(turn !== undefined && { turns: [turn] }),
    id,
    subject,
    state: 'open',
    askedMs: wallMs,
    untilMs,
    by: '',
    answeredMs: 0,
    claim: '',
    isNotified: false,
  });
  if (opened === undefined) return { list, result: { kind: 'full', id: '', by: '' } };
  return toStep([...list, opened], 'open', opened);
}

/** Releases an approval whose call was never made, so that a retry can use it. */
export function releaseApproval(list: ApprovalList, claim: string): ApprovalList {
  const used = list.find((each) => each.state === 'used' && !each.budget && each.claim === claim);
  return used === undefined ? list : withChanged(list, { ...used, state: 'approved', claim: '' });
}

/**
 * Applies a verdict. A verdict can replace an earlier one until the approval is used. A budget approval counts as used
 * immediately, because the caller adds the amount to the budget. A denial withdraws a remembered approval at any time.
 */
export function applyVerdict(
  stored: ApprovalList,
  said: ApproverVerdict,
  wallMs: number,
): ApprovalStep<VerdictOutcome> {
  const list = withoutEnded(stored, wallMs);
  const before = list.find(({ id }) => id === said.id);
  if (before === undefined) return { list, result: { outcome: 'unknown' } };
  const isRemembered = before.remember !== undefined;
  if (isRemembered && !said.isYes) return withdraw(list, before, said.by, wallMs);
  if (before.state === 'used' && !isRemembered)
    return { list, result: { outcome: 'used', approval: before } };
  const amount = amountOf(before, said);
  if (typeof amount === 'string') return { list, result: { outcome: 'invalid', problem: amount } };
  const problem = findScopeProblem(before, said);
  if (problem !== undefined) return { list, result: { outcome: 'invalid', problem } };
  const state = stateAfter(before, said);
  if (state === before.state || isRemembered)
    return { list, result: { outcome: 'unchanged', approval: before } };
  const approval = { ...withVerdict(before, said, amount, wallMs), state };
  const answered = { ...approval, turns: undefined };
  return { list: withChanged(list, approval), result: { outcome: 'done', approval }, answered };
}

function withVerdict(
  request: Approval,
  { by, remember }: ApproverVerdict,
  amount: number,
  wallMs: number,
): Approval {
  const { budget, addresses, isDeferred } = request;
  return {
    ...withoutArguments(request),
    by,
    answeredMs: wallMs,
    ...(isDeferred && { untilMs: wallMs + DEFERRED_REQUEST_MS }),
    // Flyball is not told when a session ends, so that scope lasts a day.
    ...(remember && { remember, addresses, untilMs: wallMs + REQUEST_MS, turns: undefined }),
    ...(budget && { budget: { ...budget, amount }, untilMs: budget.endMs ?? wallMs + REQUEST_MS }),
  };
}

function stateAfter({ budget }: Approval, { isYes }: ApproverVerdict): Approval['state'] {
  if (!isYes) return 'denied';
  return budget === undefined ? 'approved' : 'used';
}

/** Forgets a remembered approval, so that its calls need approval again. */
function withdraw(
  list: ApprovalList,
  before: Approval,
  by: string,
  wallMs: number,
): ApprovalStep<VerdictOutcome> {
  const approval: Approval = { ...before, state: 'denied', by, answeredMs: wallMs, untilMs: wallMs };
  return {
    list: list.filter((each) => each !== before),
    result: { outcome: 'done', approval },
    answered: approval,
  };
}

/** The amount to add, or an error message if it is invalid. */
function amountOf({ budget }: Approval, { isYes, amount }: ApproverVerdict): number | string {
  if (amount === undefined) return budget?.amount ?? 0;
  if (budget === undefined || !isYes) return 'may only be set when approving a budget request: remove it';
  const parsed = parseAmount(budget.unit, amount);
  if (parsed.kind === 'invalid') return parsed.message;
  return parsed.steps > 0 ? parsed.steps : 'must be greater than 0: to add nothing, deny the request';
}

/**
 * Removes expired requests. Returns the same object if none has expired. The scope `always` ignores `untilMs`.
 */
export function withoutEnded(list: ApprovalList, wallMs: number): ApprovalList {
  const left = list.filter(({ untilMs, remember }) => wallMs < untilMs || remember === 'always');
  return left.length === list.length ? list : left;
}

/**
 * Removes the requests that have ended. An open deferred request becomes a denial instead, so that the call which resumes
 * it gets a verdict, and does not open the next request.
 */
export function expire(stored: ApprovalList, wallMs: number): ApprovalStep<undefined> {
  const list = withoutEnded(stored, wallMs);
  const expired = stored
    .filter(({ state, untilMs }) => state === 'open' && untilMs <= wallMs)
    .map((each): Approval => {
      const verdict = { state: 'denied', by: BY_EXPIRY, answeredMs: each.untilMs } as const;
      return { ...withoutArguments(each), ...verdict, untilMs: wallMs + DEFERRED_REQUEST_MS };
    });
  const denied = expired.filter(({ isDeferred }) => isDeferred);
  return { list: denied.length === 0 ? list : [...list, ...denied], result: undefined, expired };
}

function withChanged(list: ApprovalList, changed: Approval): ApprovalList {
  const others = list.filter(({ id }) => id !== changed.id);
  const alike = others.filter(
    ({ subject, remember, state }) =>
      subject === changed.subject && (remember ?? state) === (changed.remember ?? changed.state),
  );
  const forgotten = alike.length < MAX_REPEATS ? undefined : alike[0];
  return [...others.filter((each) => each !== forgotten), changed];
}

function toStep(
  list: ApprovalList,
  kind: ApprovalVerdict['kind'],
  { id, by, counted }: Approval,
): ApprovalStep<ApprovalVerdict> {
  return { list, result: { kind, id, by, ...(counted && { counted }) } };
}
