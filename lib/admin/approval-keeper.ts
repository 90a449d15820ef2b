// Stores and resolves approval requests according to the rules in `core/approvals`. Used by a standalone sidecar and by
// each replica.

import { randomBytes } from 'node:crypto';
import {
  type Approval,
  type ApprovalVerdict,
  type ApproverVerdict,
  MAX_WHOLE_CALL,
  type Question,
} from '../../core/approvals/approval.ts';
import type { KnownBooks } from '../../core/approvals/approval-books.ts';
import {
  type ApprovalList,
  type ApprovalStep,
  applyVerdict,
  type Consultation,
  consult,
  expire,
  releaseApproval,
  type VerdictOutcome,
  withoutEnded,
} from '../../core/approvals/approval-list.ts';
import { describeBudget, toExtraAmount } from '../../core/approvals/budget-question.ts';
import { toVisible } from '../../core/approvals/shown-call.ts';
import { type BudgetAction, type BudgetResult, isDone } from '../../core/budgets/budget-action.ts';
import type { Clock } from '../runtime/clock.ts';
import { digestOf } from '../wire/digest.ts';
import type { AdminListener } from './admin-event.ts';

/** The maximum number of denials that are listed per namespace. Older ones still apply, and are in the history. */
const MAX_LISTED_DENIALS = 64;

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
 * Stores books of approval requests by name.
 *
 * @throws Problem (as a rejection) from any method, if the underlying store fails.
 */
export interface ApprovalStore {
  /** Runs `step`, possibly several times, and resolves once the resulting list and its verdict are stored. */
  update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result>;
  /** The books, with every update of this process. The latest updates of other processes may be missing. */
  recent(): Promise<KnownBooks>;
  /** The books, with every update that finished before the call. It reads all of them. */
  current(): Promise<KnownBooks>;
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
  /** Called when a request is refused, or a verdict is dropped early, because its namespace has too many. */
  readonly onFull?: () => void;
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
    const verdict = await this.#lookUp(question, claim, toWholeCall);
    if (verdict.kind === 'open' && toWholeCall !== undefined)
      await this.#parts.store.saveCall(verdict.id, toWholeCall);
    return verdict;
  }

  async #lookUp(received: Question, claim: string, toWholeCall?: () => string): Promise<ApprovalVerdict> {
    const { store, onAdminEvent, onFull } = this.#parts;
    const { budget } = received;
    // Derive the description from the budget's name, because the sidecar's description is unverified.
    const question = budget === undefined ? received : { ...received, ...describeBudget(budget) };
    const [books, subject, id] = [await store.recent(), subjectOf(question), randomBytes(5).toString('hex')];
    const [name, remembering] = [books.nameFor(subject), books.namesRemembering(question)];
    const toConsultation = (remembered: readonly ApprovalList[]): Consultation => ({
      question,
      claim,
      subject,
      id,
      remembered: remembered.flat(),
      admit: (opened) => {
        const callLength = toWholeCall && Math.min(MAX_WHOLE_CALL, toWholeCall().length);
        const request = callLength === undefined ? opened : { ...opened, callLength };
        return books.hasRoom(request, this.#wallMs) ? request : undefined;
      },
    });
    const recent = books.get(name);
    const cached = consult(recent, toConsultation(remembering.map((each) => books.get(each))), this.#wallMs);
    // A deferred call does not ask again. It may follow its verdict more closely than the cache does.
    if (cached.list === recent && cached.result.kind === 'open' && !question.isDeferred) return cached.result;
    // Only the store can tell that a remembered approval has not been withdrawn.
    const read = (each: string): Promise<ApprovalList> =>
      store.update(each, (list) => ({ list, result: list }));
    const consultation = toConsultation(await Promise.all(remembering.map(read)));
    const { verdict, opened } = await this.#update(name, (list) => {
      const next = consult(list, consultation, this.#wallMs);
      return { ...next, result: { verdict: next.result, opened: next.list.find((each) => each.id === id) } };
    });
    if (opened !== undefined) onAdminEvent?.({ kind: 'approval', approval: opened });
    if (verdict.kind === 'full') onFull?.();
    return verdict;
  }

  async release(namespace: string, claim: string): Promise<void> {
    const name = await this.#findBook((each) => each.claim === claim && each.namespace === namespace);
    if (name !== undefined)
      await this.#update(name, (list) => ({ list: releaseApproval(list, claim), result: undefined }));
  }

  /** Records a person's verdict. With `isOnlyFirst`, an earlier verdict is not replaced. */
  async recordVerdict(given: ApproverVerdict, isOnlyFirst = false): Promise<VerdictOutcome> {
    const { budgets, onVerdict } = this.#parts;
    const name = await this.#findBook(({ id }) => id === given.id);
    if (name === undefined) return { outcome: 'unknown' };
    const result = await this.#update(name, (list): ApprovalStep<VerdictOutcome> => {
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
    const all = withoutEnded((await this.#parts.store.recent()).requests(), this.#wallMs);
    const denied = Map.groupBy(
      all.filter(({ state }) => state === 'denied'),
      ({ namespace }) => namespace,
    );
    const unlisted = new Set(
      [...denied.values()].flatMap((each) =>
        each.sort((a, b) => b.answeredMs - a.answeredMs).slice(MAX_LISTED_DENIALS),
      ),
    );
    return all
      .filter((each) => (each.state !== 'used' || each.remember !== undefined) && !unlisted.has(each))
      .map((each) =>
        each.state === 'open' && !each.isDeferred
          ? { ...each, isWaiting: this.#parts.isWaiting?.(each) }
          : each,
      )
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

  /** Deletes the requests that have ended, with their arguments, and the verdicts that exceed `MAX_KEPT`. */
  async sweep(): Promise<void> {
    const [books, wallMs] = [await this.#parts.store.recent(), this.#wallMs];
    const surplus = books.surplus(wallMs);
    if (surplus.some(({ state }) => state !== 'used')) this.#parts.onFull?.();
    const ids = new Set(surplus.map(({ id }) => id));
    const isDue = (each: Approval): boolean => ids.has(each.id) || withoutEnded([each], wallMs).length === 0;
    for (const name of books.namesOf(isDue))
      await this.#update(name, (list) => ({
        list: list.some(({ id }) => ids.has(id)) ? list.filter(({ id }) => !ids.has(id)) : list,
        result: undefined,
      }));
  }

  /** Applies a step to a book. Requests expire in the same transaction, so that each expiry is reported once. */
  #update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    return this.#parts.store.update(name, (stored) => {
      const left = expire(stored, this.#wallMs);
      return { ...left, ...step(left.list) };
    });
  }

  async #findBook(matches: (request: Approval) => boolean): Promise<string | undefined> {
    const { store } = this.#parts;
    return (await store.recent()).namesOf(matches)[0] ?? (await store.current()).namesOf(matches)[0];
  }

  get #wallMs(): number {
    return Math.floor(this.#parts.clock.wallMs());
  }
}
