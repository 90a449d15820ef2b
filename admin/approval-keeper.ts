// Stores and answers approval requests by the rules in `core/approval`. Used by a standalone sidecar and by each
// replica.

import { randomBytes } from 'node:crypto';
import type { Approval, ApprovalVerdict, PersonAnswer, Question } from '../core/approval/approval.ts';
import {
  type AnswerOutcome,
  type ApprovalList,
  type ApprovalStep,
  answer,
  consult,
  giveBack,
  withoutEnded,
} from '../core/approval/approval-list.ts';
import { describeBudget, toExtraAmount } from '../core/approval/budget-question.ts';
import { type BudgetAct, type BudgetResult, isDone } from '../core/extra/budget-act.ts';
import { namespaceOfRule } from '../core/policy/plan.ts';
import type { Clock } from '../runtime/clock.ts';
import { digestOf } from '../wire/digest.ts';

/** What a sidecar needs for approvals. Both methods reject with a Problem if the keeper is unreachable. */
export interface ApprovalService {
  /** See `consult`. */
  consult(question: Question, claim: string): Promise<ApprovalVerdict>;
  /** See `giveBack`. */
  giveBack(namespace: string, claim: string): Promise<void>;
}

/** Stores lists of approval requests by name. Methods reject with the Problems of the underlying store. */
export interface ApprovalStore {
  /** Runs `step`, possibly several times, and resolves once the resulting list and its answer are stored. */
  update<Result>(name: string, step: (book: ApprovalList) => ApprovalStep<Result>): Promise<Result>;
  /** The cached list, which may be slightly out of date. */
  recent(name: string): ApprovalList;
  all(): Promise<ReadonlyMap<string, ApprovalList>>;
  /** All answers, oldest first. */
  history(): Promise<readonly Approval[]>;
}

export type KeeperParts = {
  readonly books: ApprovalStore;
  readonly clock: Pick<Clock, 'wallMs'>;
  /** Adds the amount of an approval to its budget. */
  readonly budgets: { act(act: BudgetAct): BudgetResult | Promise<BudgetResult> };
  /** Called for each answer once it is stored. */
  answered(approval: Approval): void;
};

/**
 * A digest that is equal for questions that one answer covers. It includes all that a person is shown, so an approval
 * applies to nothing else.
 */
export function subjectOf({ budget, namespace, agent, user, what, digest, shown }: Question): string {
  return digestOf([
    JSON.stringify(budget ? [budget.rule, budget.key] : [namespace, agent, user, what, digest, shown]),
  ]);
}

/** Methods reject if their dependencies do. */
export class ApprovalKeeper implements ApprovalService {
  readonly #parts: KeeperParts;

  constructor(parts: KeeperParts) {
    this.#parts = parts;
  }

  async consult(received: Question, claim: string): Promise<ApprovalVerdict> {
    const { books } = this.#parts;
    const { budget } = received;
    // Describe the budget from its own name. The sidecar's description is unverified.
    const question = budget === undefined ? received : { ...received, ...describeBudget(budget) };
    // All namespaces may wait for the same cluster-wide budget.
    const name = budget === undefined ? question.namespace : (namespaceOfRule(budget.rule) ?? '');
    const consultation = {
      question,
      claim,
      subject: subjectOf(question),
      id: randomBytes(5).toString('hex'),
    };
    const step = (book: ApprovalList): ApprovalStep<ApprovalVerdict> =>
      consult(book, consultation, this.#wallMs);
    const recent = books.recent(name);
    const { book, result } = step(recent);
    return book === recent && result.kind === 'open' ? result : books.update(name, step);
  }

  giveBack(namespace: string, claim: string): Promise<void> {
    return this.#parts.books.update(namespace, (book) => ({
      book: giveBack(book, claim),
      result: undefined,
    }));
  }

  /** Records a person's answer. With `isOnlyFirst`, an earlier answer is not replaced. */
  async answer(given: PersonAnswer, isOnlyFirst = false): Promise<AnswerOutcome> {
    const { books, budgets, answered } = this.#parts;
    const [name] = [...(await books.all())].find(([, book]) => book.some(({ id }) => id === given.id)) ?? [];
    if (name === undefined) return { outcome: 'unknown' };
    const result = await books.update(name, (book): ApprovalStep<AnswerOutcome> => {
      const approval = book.find(({ id, state }) => id === given.id && state !== 'open');
      return isOnlyFirst && approval
        ? { book, result: { outcome: 'unchanged', approval } }
        : answer(book, given, this.#wallMs);
    });
    if (result.outcome !== 'done') return result;
    answered(result.approval);
    // Add the amount only after the answer is stored, so that a denial cannot overtake it. If adding fails, the calls
    // open a new request.
    const extra = toExtraAmount(result.approval);
    const added = extra && (await budgets.act(extra));
    if (added === undefined || isDone(added)) return result;
    const problem =
      added.outcome === 'pending'
        ? 'the amount is added only once the budget has an owner and can be saved: do not give it again'
        : `the budget has not taken the amount (${added.outcome}): where calls still wait, they open a new request`;
    return { outcome: 'failed', problem };
  }

  /** The requests that can still be answered, the oldest first. */
  async list(): Promise<Approval[]> {
    return [...(await this.#parts.books.all()).values()]
      .flatMap((book) => withoutEnded(book, this.#wallMs))
      .filter(({ state }) => state !== 'used')
      .sort((a, b) => a.askedMs - b.askedMs);
  }

  history(): Promise<readonly Approval[]> {
    return this.#parts.books.history();
  }

  get #wallMs(): number {
    return Math.floor(this.#parts.clock.wallMs());
  }
}
