// State transitions of approval requests, as pure functions over one namespace's list of requests (oldest first). The
// caller must apply one transition at a time, and persist the new list before returning the result.

import { freeForCaller } from '../common/caller-share.ts';
import { parseAmount } from '../policy/value/amount.ts';
import {
  type Approval,
  type ApprovalVerdict,
  type ApproverVerdict,
  type Question,
  REQUEST_MS,
  withoutArguments,
} from './approval.ts';
import { findDenial, findRemembered, findScopeProblem, MAX_TURNS } from './remembered.ts';

export type ApprovalList = readonly Approval[];

/**
 * The result of a transition. `list` is the new list, or the same object if nothing changed. `answered` is the request
 * that was just decided, for the audit record.
 */
export type ApprovalStep<Result> = {
  readonly list: ApprovalList;
  readonly result: Result;
  readonly answered?: Approval;
};

/** Maximum number of open requests per list, and per agent within a list. */
export const MAX_OPEN = 64;
export const MAX_OPEN_OF_AGENT = 16;

/**
 * Maximum number of decided requests kept per state. When it is exceeded, the oldest request is evicted, and that call
 * needs approval again.
 */
export const MAX_DECIDED = 64;

/** Like `MAX_DECIDED`, for the approvals that are remembered permanently. */
export const MAX_REMEMBERED = 256;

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
  const denied = findDenial(own, consultation.question);
  if (denied !== undefined) return toStep(list, 'no', denied);
  // A remembered approval outlives its request, but only for the calls that it is remembered for.
  const approved = own.find(({ state, askedMs }) => state === 'approved' && wallMs < askedMs + REQUEST_MS);
  if (approved !== undefined)
    return toStep(
      withChanged(list, { ...approved, state: 'used', claim: consultation.claim }),
      'yes',
      approved,
    );
  const open = own.find(({ state }) => state === 'open');
  const remembered = findRemembered(list, consultation.question);
  if (remembered !== undefined)
    return toStep(open ? list.filter((each) => each !== open) : list, 'yes', remembered);
  if (open === undefined) return openRequest(list, consultation, wallMs);
  return toStep(withTurn(list, open, consultation.question), 'open', open);
}

/** Records that a call of this turn waits for the request, so that a denial applies to it. */
function withTurn(list: ApprovalList, open: Approval, { turn }: Question): ApprovalList {
  const { turns = [] } = open;
  if (turn === undefined || turns.includes(turn) || turns.length >= MAX_TURNS) return list;
  return list.with(list.indexOf(open), { ...open, turns: [...turns, turn] });
}

function openRequest(
  list: ApprovalList,
  { question, subject, id }: Consultation,
  wallMs: number,
): ApprovalStep<ApprovalVerdict> {
  if (!hasRoom(list, question)) return { list, result: { kind: 'full', id: '', by: '' } };
  const untilMs = Math.min(wallMs + REQUEST_MS, question.budget?.endMs ?? Number.POSITIVE_INFINITY);
  const { turn, ...asked } = question;
  const opened: Approval = {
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
  };
  return toStep([...list, opened], 'open', opened);
}

function hasRoom(list: ApprovalList, question: Question): boolean {
  const open = list.filter(({ state }) => state === 'open');
  const ofNamespace = open.filter(({ namespace }) => namespace === question.namespace);
  const countSame = (part: 'agent' | 'user'): number =>
    ofNamespace.filter((each) => each[part] === question[part]).length;
  // Cluster budgets share one list across namespaces. Apply the quota per namespace, because a namespace can use any
  // number of agent names.
  const isOfCluster = question.budget !== undefined && question.policy.startsWith('/');
  const free = Math.min(
    MAX_OPEN - open.length,
    isOfCluster ? MAX_OPEN_OF_AGENT - ofNamespace.length : MAX_OPEN,
  );
  // Count by user: a gateway's callers choose their own agent names, which often collide.
  if (question.isOfMember) return freeForCaller(free, countSame('user')) > 0;
  return free > 0 && countSame('agent') < MAX_OPEN_OF_AGENT;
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
  const { remember } = said;
  const problem = findScopeProblem(before, said);
  if (problem !== undefined) return { list, result: { outcome: 'invalid', problem } };
  const { budget } = before;
  const state = stateAfter(before, said);
  if (state === before.state || isRemembered)
    return { list, result: { outcome: 'unchanged', approval: before } };
  const approval: Approval = {
    ...withoutArguments(before),
    state,
    by: said.by,
    answeredMs: wallMs,
    ...(remember && {
      remember,
      addresses: before.addresses,
      // Flyball is not told when a session ends, so that scope lasts a day.
      untilMs: wallMs + REQUEST_MS,
      turns: undefined,
    }),
    ...(budget && { budget: { ...budget, amount }, untilMs: budget.endMs ?? wallMs + REQUEST_MS }),
  };
  const answered = { ...approval, turns: undefined };
  return { list: withChanged(list, approval), result: { outcome: 'done', approval }, answered };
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

function withChanged(list: ApprovalList, changed: Approval): ApprovalList {
  const others = list.filter(({ id }) => id !== changed.id);
  const alike = others.filter(
    ({ remember, state }) => (remember ?? state) === (changed.remember ?? changed.state),
  );
  const forgotten =
    alike.length < (changed.remember === 'always' ? MAX_REMEMBERED : MAX_DECIDED) ? undefined : alike[0];
  return [...others.filter((each) => each !== forgotten), changed];
}

function toStep(
  list: ApprovalList,
  kind: ApprovalVerdict['kind'],
  { id, by }: Approval,
): ApprovalStep<ApprovalVerdict> {
  return { list, result: { kind, id, by } };
}
