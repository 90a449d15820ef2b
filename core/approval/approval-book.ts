// The laws of requests for approval. A book is the requests of one namespace, the oldest first. Whoever keeps it does one step at a
// time, and stores the book before anybody learns the result.

import { parseAmount } from '../policy/value/amount.ts';
import { type Approval, type PersonAnswer, type Question, REQUEST_MS, type Verdict } from './approval.ts';

export type Book = readonly Approval[];

/** `book` is the same object where nothing has changed. `answered`: for the record. */
export type Step<Result> = { readonly book: Book; readonly result: Result; readonly answered?: Approval };

/** Open requests of a book, and of one agent in it. */
export const MAX_OPEN = 64;
export const MAX_OPEN_OF_AGENT = 16;

/** Answered requests that are kept, of each state. Beyond it the oldest is forgotten, and its call asks again. */
export const MAX_ANSWERED = 64;

/** For so long after a yes, a budget that still denies is taken not to have its extra amount yet. */
export const ARRIVAL_MS = 3_000;

/** `claim` is random, and the same when the question is repeated because no verdict came. `id` is for a new request. */
export type Consultation = {
  readonly question: Question;
  readonly subject: string;
  readonly claim: string;
  readonly id: string;
};

/** `approval`: as it is now. invalid: `problem` completes "--amount". failed: the budget did not take the amount. */
export type AnswerOutcome =
  | { readonly outcome: 'done' | 'unchanged' | 'used'; readonly approval: Approval }
  | { readonly outcome: 'unknown' }
  | { readonly outcome: 'invalid' | 'failed'; readonly problem: string };

/** Opens a request unless there is one. The yes for a tool call goes to the first claim, and to no other. */
export function consult(stored: Book, asked: Consultation, wallMs: number): Step<Verdict> {
  const book = withoutEnded(stored, wallMs);
  const own = book.filter(({ subject }) => subject === asked.subject);
  const inState = (wanted: Approval['state']) => own.find(({ state }) => state === wanted);
  const taken = own.find(
    ({ state, budget, claim, answeredMs }) =>
      state === 'used' && (budget === undefined ? claim === asked.claim : wallMs < answeredMs + ARRIVAL_MS),
  );
  if (taken !== undefined) return toStep(book, 'yes', taken);
  const denied = inState('denied');
  if (denied !== undefined) return toStep(book, 'no', denied);
  const approved = inState('approved');
  if (approved !== undefined)
    return toStep(withChanged(book, { ...approved, state: 'used', claim: asked.claim }), 'yes', approved);
  const open = inState('open');
  return open === undefined ? openRequest(book, asked, wallMs) : toStep(book, 'open', open);
}

function openRequest(book: Book, { question, subject, id }: Consultation, wallMs: number): Step<Verdict> {
  const open = book.filter(({ state }) => state === 'open');
  // Budgets of the cluster have one book for all namespaces, each of which can name many agents.
  const isOfCluster = question.budget !== undefined && question.policy.startsWith('/');
  const ofAgent = open.filter(
    ({ namespace, agent }) => namespace === question.namespace && (isOfCluster || agent === question.agent),
  );
  if (open.length >= MAX_OPEN || ofAgent.length >= MAX_OPEN_OF_AGENT)
    return { book, result: { kind: 'full', id: '', by: '' } };
  const untilMs = Math.min(wallMs + REQUEST_MS, question.budget?.endMs ?? Number.POSITIVE_INFINITY);
  const opened: Approval = {
    ...{ ...question, id, subject, state: 'open', askedMs: wallMs, untilMs },
    ...{ by: '', answeredMs: 0, claim: '', isNotified: false },
  };
  return toStep([...book, opened], 'open', opened);
}

/** The call that took a yes with this claim was never made: its repeat may have it. */
export function giveBack(book: Book, claim: string): Book {
  const used = book.find((each) => each.state === 'used' && !each.budget && each.claim === claim);
  return used === undefined ? book : withChanged(book, { ...used, state: 'approved', claim: '' });
}

/** An answer replaces an earlier one until a yes is used. A yes for a budget is used at once: whoever keeps the book adds its amount. */
export function answer(stored: Book, said: PersonAnswer, wallMs: number): Step<AnswerOutcome> {
  const book = withoutEnded(stored, wallMs);
  const before = book.find(({ id }) => id === said.id);
  if (before === undefined) return { book, result: { outcome: 'unknown' } };
  if (before.state === 'used') return { book, result: { outcome: 'used', approval: before } };
  const amount = amountOf(before, said);
  if (typeof amount === 'string') return { book, result: { outcome: 'invalid', problem: amount } };
  const { budget } = before;
  const yes = budget === undefined ? 'approved' : 'used';
  const state = said.isYes ? yes : 'denied';
  if (state === before.state) return { book, result: { outcome: 'unchanged', approval: before } };
  const approval: Approval = {
    ...{ ...before, state, by: said.by, answeredMs: wallMs, shown: '' },
    ...(budget && { budget: { ...budget, amount }, untilMs: budget.endMs ?? wallMs + REQUEST_MS }),
  };
  return { book: withChanged(book, approval), result: { outcome: 'done', approval }, answered: approval };
}

/** A text where the amount is wrong. */
function amountOf({ budget }: Approval, { isYes, amount }: PersonAnswer): number | string {
  if (amount === undefined) return budget?.amount ?? 0;
  if (budget === undefined || !isYes) return 'goes only with a yes for a budget: leave it out';
  const parsed = parseAmount(budget.unit, amount);
  if (parsed.kind === 'invalid') return parsed.message;
  return parsed.steps > 0 ? parsed.steps : 'must be above 0: to allow nothing, deny the request';
}

/** The same object where none has ended. */
export function withoutEnded(book: Book, wallMs: number): Book {
  const left = book.filter(({ untilMs }) => wallMs < untilMs);
  return left.length === book.length ? book : left;
}

function withChanged(book: Book, changed: Approval): Book {
  const others = book.filter(({ id }) => id !== changed.id);
  const alike = others.filter(({ state }) => state === changed.state);
  const forgotten = alike.length < MAX_ANSWERED ? undefined : alike[0];
  return [...others.filter((each) => each !== forgotten), changed];
}

function toStep(book: Book, kind: Verdict['kind'], { id, by }: Approval): Step<Verdict> {
  return { book, result: { kind, id, by } };
}
