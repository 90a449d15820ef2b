// Moves the spending in a gateway's state folder to its control plane (core/gateway/moved-usage.ts).
//
// The folder keeps its usage, so it still counts if the gateway returns to it. Every start therefore repeats the move.

import {
  findSpendingOf,
  type KeySpending,
  MAX_MOVED_PER_REQUEST,
  type MovedUsage,
} from '../../core/gateway/moved-usage.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import type { FolderSpending } from '../state/usage/folder-spending.ts';
import type { ControlGatewayStore } from './control-gateway-store.ts';

const RETRY_MS = 1_000;

export type UsageMoverOptions = {
  readonly namespace: string;
  readonly store: Pick<ControlGatewayStore, 'moveUsage'>;
  readonly clock: Clock;
  readonly log: Log;
  rules(): readonly LimitRule[];
};

export class UsageMover {
  readonly #spending: FolderSpending;
  readonly #options: UsageMoverOptions;
  /** For each budget that has been active, what the control plane has not confirmed yet. */
  readonly #pending = new Map<string, MovedUsage[]>();
  #moving = Promise.resolve();
  #retry: Timer | undefined;
  #logged: string | undefined;
  #isClosed = false;

  constructor(spending: FolderSpending, options: UsageMoverOptions) {
    this.#spending = spending;
    this.#options = options;
  }

  /**
   * Moves the spending of the active budgets. Call it after each change of the rules. Resolves once that is done or
   * has failed, in which case it is retried later. Never rejects.
   */
  move(): Promise<void> {
    this.#moving = this.#moving
      .then(() => this.#moveAll())
      .catch((error: unknown) => this.#retryLater(error));
    return this.#moving;
  }

  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
  }

  async #moveAll(): Promise<void> {
    const { log, rules } = this.#options;
    this.#retry?.cancel();
    const budgets = rules().filter(({ shape }) => shape.calendar !== undefined);
    const due = budgets.map((rule) => this.#pendingOf(rule)).filter((pending) => pending.length > 0);
    // A budget without an owner must not keep the others unspent.
    const results = await Promise.allSettled(due.map((pending) => this.#send(pending)));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    if (due.length > 0 && !this.#isClosed)
      log.info('the control plane has the spending from the state folder');
    this.#logged = undefined;
  }

  #pendingOf(rule: LimitRule): MovedUsage[] {
    return this.#pending.getOrInsertComputed(rule.id, () =>
      findSpendingOf(rule, this.#spending.keys, this.#options.namespace)
        .map((each) => this.#toMoved(each))
        // The control plane stores neighboring ids together.
        .sort((a, b) => (a.id < b.id ? -1 : 1)),
    );
  }

  /** Removes the entries that the control plane confirms. */
  async #send(pending: MovedUsage[]): Promise<void> {
    while (pending.length > 0 && !this.#isClosed) {
      await this.#options.store.moveUsage(pending.slice(0, MAX_MOVED_PER_REQUEST));
      pending.splice(0, MAX_MOVED_PER_REQUEST);
    }
  }

  #toMoved({ used, periodEndMs, ...bucket }: KeySpending): MovedUsage {
    const untilMs = Math.min(periodEndMs, Number.MAX_SAFE_INTEGER);
    const name = JSON.stringify([this.#spending.source, bucket.ruleId, bucket.key.slice(1), untilMs]);
    return { id: digestOf([name]).slice(0, 16), bucket, used, untilMs };
  }

  #retryLater(error: unknown): void {
    if (this.#isClosed) return;
    const { clock, log } = this.#options;
    const { message } = toProblem(error);
    if (message !== this.#logged)
      log.warn('failed to move the spending in the state folder to the control plane: retrying', { error });
    this.#logged = message;
    this.#retry = clock.after(RETRY_MS, () => void this.move()).unref();
  }
}
