// The approvals of a simulated service: a queue of refunds, of which approvers always decide the oldest.

import type { Question } from '../../../core/approvals/approval.ts';
import { ApprovalKeeper } from '../../../lib/admin/approval-keeper.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { EtcdApprovalStore } from '../../../operator/approvals/etcd-approval-store.ts';
import { pruneHistories } from '../../../operator/control-replica.ts';
import type { Store } from '../../../operator/store/store.ts';
import { SILENT } from '../../silent-log.ts';

export class SimulatedApprovals {
  readonly #store: Store;
  readonly #keeper: ApprovalKeeper;
  readonly #waiting: { readonly id: string; readonly question: Question }[] = [];
  #asked = 0;

  constructor(store: Store, clock: Clock, onFull: () => void) {
    const books = new EtcdApprovalStore(store);
    books.watch();
    this.#store = store;
    const budgets = { act: () => ({ outcome: 'unknown' }) as const };
    this.#keeper = new ApprovalKeeper({ store: books, clock, budgets, onVerdict: () => undefined, onFull });
  }

  /** Asks for a refund of this user. Resolves to '' if the request is open, or else to the kind of its verdict. */
  async ask(user: string): Promise<string> {
    const order = `order-${++this.#asked}`;
    const question: Question = {
      namespace: 'agents',
      agent: 'support',
      user,
      policy: 'agents/support',
      what: 'refund',
      digest: order,
      shown: JSON.stringify({ order, amount: 500 }),
      session: order,
      isDeferred: true,
    };
    const verdict = await this.#keeper.consult(question, order);
    if (verdict.kind !== 'open') return verdict.kind;
    this.#waiting.push({ id: verdict.id, question });
    return '';
  }

  /** Approves the oldest request, and makes its call. Resolves to '' if that is allowed. */
  async approveOldest(): Promise<string> {
    const oldest = this.#waiting.shift();
    if (oldest === undefined) return 'nothing is open';
    await this.#keeper.recordVerdict({ id: oldest.id, isYes: true, by: 'finance' });
    const { kind } = await this.#keeper.consult(oldest.question, `${oldest.id}-resumed`);
    return kind === 'yes' ? '' : kind;
  }

  async countOpen(): Promise<number> {
    return (await this.#keeper.list()).filter(({ state }) => state === 'open').length;
  }

  /** Does a replica's periodic work. */
  async sweep(): Promise<void> {
    await this.#keeper.sweep();
    await pruneHistories(this.#store, SILENT);
  }
}
