// Stores and resolves approval requests according to the rules in `core/approvals`. Used by a standalone sidecar and by
// each replica.

import { randomBytes } from 'node:crypto';
import type { Approval, ApprovalVerdict, ApproverVerdict, Question } from '../../core/approvals/approval.ts';
import {
  type ApprovalList,
  type ApprovalStep,
  applyVerdict,
  consult,
  releaseApproval,
  type VerdictOutcome,
  withoutEnded,
} from '../../core/approvals/approval-list.ts';
import { describeBudget, toExtraAmount } from '../../core/approvals/budget-question.ts';
import { toVisible } from '../../core/approvals/shown-call.ts';
import { type BudgetAction, type BudgetResult, isDone } from '../../core/budgets/budget-action.ts';
import { namespaceOfRule } from '../../core/policy/plan.ts';
import type { Clock } from '../runtime/clock.ts';
import { digestOf } from '../wire/digest.ts';
import type { AdminListener } from './admin-event.ts';

/**
 * The approval operations that a sidecar uses.
 *
 * @throws A Problem if the keeper is unreachable.
 * @example
 * const verdict = await approvals.consult(question, claim);
 */
export interface ApprovalService {
  /** See `consult`. If `question.shown` omits a part of the call, `toWholeCall` formats all of it. */
  consult(question: Question, claim: string, toWholeCall?: () => string): Promise<ApprovalVerdict>;
  /** See `releaseApproval`. */
  release(namespace: string, claim: string): Promise<void>;
}

/**
 * Stores lists of approval requests by name.
 *
 * @throws Problem (as a rejection) from any method, if the underlying store fails.
 */
export interface ApprovalStore {
  /** Runs `step`, possibly several times, and resolves once the resulting list and its verdict are stored. */
  update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result>;
  /** The cached list, which may be slightly out of date. */
  recent(name: string): ApprovalList;
  all(): Promise<ReadonlyMap<string, ApprovalList>>;
  /** All verdicts, oldest first. */
  history(): Promise<readonly Approval[]>;
  /** Stores the whole call of an open request, unless it has one. It is deleted once the request is no longer open. */
  saveCall(id: string, toWholeCall: () => string): Promise<void>;
  readCall(id: string): Promise<string | undefined>;
}

export type KeeperParts = AdminListener & {
  readonly store: ApprovalStore;
  readonly clock: Pick<Clock, 'wallMs'>;
  /** Adds the amount of an approval to its budget. */
  readonly budgets: { act(action: BudgetAction): BudgetResult | Promise<BudgetResult> };
  /** See `Approval.isWaiting`. */
  readonly isWaiting?: (request: Approval) => boolean;
  /** Called for each verdict once it is stored. */
  onVerdict(approval: Approval): void;
};

/**
 * Returns a digest that identifies the subject of a request. One verdict covers all requests with the same digest. The
 * digest includes everything shown to the approver, so an approval cannot apply to anything else.
 */
export function subjectOf({ budget, namespace, agent, user, what, digest, shown }: Question): string {
  return digestOf([
    JSON.stringify(budget ? [budget.rule, budget.key] : [namespace, agent, user, what, digest, shown]),
  ]);
}

/** Returns a key that is equal for questions that always get the same verdict, so that they can share a lookup. */
export function lookupKeyOf(question: Question): string {
  const { session, turn, repeatKey, isOnlyAddresses } = question;
  return JSON.stringify([subjectOf(question), session, turn, repeatKey, isOnlyAddresses]);
}

/**
 * Opens approval requests and records their verdicts.
 *
 * @throws From any method, if a dependency fails.
 */
export class ApprovalKeeper implements ApprovalService {
  readonly #parts: KeeperParts;

  constructor(parts: KeeperParts) {
    this.#parts = parts;
  }

  async consult(question: Question, claim: string, toWholeCall?: () => string): Promise<ApprovalVerdict> {
    const verdict = await this.#lookUp(question, claim);
    if (verdict.kind === 'open' && toWholeCall !== undefined)
      await this.#parts.store.saveCall(verdict.id, toWholeCall);
    return verdict;
  }

  async #lookUp(received: Question, claim: string): Promise<ApprovalVerdict> {
    const { store } = this.#parts;
    const { budget } = received;
    // Derive the description from the budget's name, because the sidecar's description is unverified.
    const question = budget === undefined ? received : { ...received, ...describeBudget(budget) };
    // Store a budget request under the budget's namespace, because calls from any namespace may wait for the same
    // cluster-wide budget.
    const name = budget === undefined ? question.namespace : (namespaceOfRule(budget.rule) ?? '');
    const consultation = {
      question,
      claim,
      subject: subjectOf(question),
      id: randomBytes(5).toString('hex'),
    };
    const step = (list: ApprovalList): ApprovalStep<ApprovalVerdict> =>
      consult(list, consultation, this.#wallMs);
    const recent = store.recent(name);
    const { list, result } = step(recent);
    if (list === recent && result.kind === 'open') return result;
    const { verdict, opened } = await store.update(name, (stored) => {
      const next = step(stored);
      const opened = next.list.find(({ id }) => id === consultation.id);
      return { ...next, result: { verdict: next.result, opened } };
    });
    if (opened !== undefined) this.#parts.onAdminEvent?.({ kind: 'approval', approval: opened });
    return verdict;
  }

  release(namespace: string, claim: string): Promise<void> {
    return this.#parts.store.update(namespace, (list) => ({
      list: releaseApproval(list, claim),
      result: undefined,
    }));
  }

  /** Records a person's verdict. With `isOnlyFirst`, an earlier verdict is not replaced. */
  async recordVerdict(given: ApproverVerdict, isOnlyFirst = false): Promise<VerdictOutcome> {
    const { store, budgets, onVerdict } = this.#parts;
    const [name] = [...(await store.all())].find(([, list]) => list.some(({ id }) => id === given.id)) ?? [];
    if (name === undefined) return { outcome: 'unknown' };
    const result = await store.update(name, (list): ApprovalStep<VerdictOutcome> => {
      const approval = list.find(({ id, state }) => id === given.id && state !== 'open');
      return isOnlyFirst && approval
        ? { list, result: { outcome: 'unchanged', approval } }
        : applyVerdict(list, given, this.#wallMs);
    });
    if (result.outcome !== 'done') return result;
    onVerdict(result.approval);
    this.#parts.onAdminEvent?.({ kind: 'approval', approval: result.approval });
    // Add the amount only after the verdict is stored, so that a denial cannot race with the top-up. If the top-up
    // fails, the waiting calls open a new request.
    const extra = toExtraAmount(result.approval);
    const added = extra && (await budgets.act(extra));
    if (added === undefined || isDone(added)) return result;
    const problem =
      added.outcome === 'pending'
        ? 'the top-up is pending until the budget has an owner and can be saved: do not submit it again'
        : `the top-up was not applied to the budget (${added.outcome}): calls that are still held will open a new request`;
    return { outcome: 'failed', problem };
  }

  /** Lists the requests that can still be approved, denied or withdrawn, oldest first. */
  async list(): Promise<Approval[]> {
    return [...(await this.#parts.store.all()).values()]
      .flatMap((list) => withoutEnded(list, this.#wallMs))
      .filter(({ state, remember }) => state !== 'used' || remember !== undefined)
      .map((each) => (each.state === 'open' ? { ...each, isWaiting: this.#parts.isWaiting?.(each) } : each))
      .sort((a, b) => a.askedMs - b.askedMs);
  }

  /** See `Admin.approvalCall`. */
  async wholeCall(id: string): Promise<string | undefined> {
    const request = (await this.list()).find((each) => each.id === id && each.state === 'open');
    // The sidecar has already escaped the arguments, but a replica cannot rely on that.
    return request && toVisible((await this.#parts.store.readCall(id)) || request.shown);
  }

  history(): Promise<readonly Approval[]> {
    return this.#parts.store.history();
  }

  get #wallMs(): number {
    return Math.floor(this.#parts.clock.wallMs());
  }
}
