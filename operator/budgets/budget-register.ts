// Top-ups and resets in a control plane, in etcd below /flyball/v1/budgets/:
//
//   asked/ID        a pending change. Any replica writes it, and the budget's owner applies it.
//   acts/ID         the change and its result. Written by that owner, once the budget is saved.
//   write-offs/ID   units that count as spent as a precaution. Written by that owner, with the budget.

import { setTimeout as pause } from 'node:timers/promises';
import {
  type BudgetAction,
  type BudgetRecord,
  type BudgetResult,
  isDone,
  parseBudgetAction,
  parseBudgetRecord,
} from '../../core/budgets/budget-action.ts';
import { type HistoryRecord, parseWriteOff } from '../../core/budgets/write-off.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { WRITE_OFFS_PREFIX } from '../shards/shard-store.ts';
import { parseJsonMap } from '../store/json-map.ts';
import {
  isAsRead,
  KEY_PREFIX,
  type Store,
  type StoreChange,
  type StoreEntry,
  type WriteCondition,
} from '../store/store.ts';
import { whilePending } from '../store/while-pending.ts';

const PENDING_PREFIX = `${KEY_PREFIX}v1/budgets/asked/`;
export const ACTIONS_PREFIX = `${KEY_PREFIX}v1/budgets/acts/`;

/** How long to wait for the owner to apply a change. It is shorter than the command's timeout. */
const WAIT_MS = 3_500;
const POLL_MS = 20;

/** A budget change that waits for its owner. */
export type PendingAction = { readonly act: BudgetAction; readonly entry: StoreEntry };

/** The write that queues a change for the owner of its budget. */
export function toPendingWrite(action: BudgetAction): StoreChange {
  return { kind: 'put', key: PENDING_PREFIX + action.id, value: JSON.stringify(action) };
}

/**
 * Queues budget changes in etcd, and records their results.
 *
 * @throws From any method, if the store operation fails.
 */
export class BudgetRegister {
  readonly #store: Store;
  readonly #clock: Clock;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Queues the change for the budget's owner, and waits for the result. Each id is applied at most once. The change may
   * still be applied if the outcome is `pending` or the promise rejects.
   */
  async act(given: BudgetAction): Promise<BudgetResult> {
    // Clamp the time to now. When a budget key evicts an action from its history, all older actions count as expired.
    // Evicting an action with a future timestamp would therefore expire them all.
    const action = { ...given, atMs: Math.min(given.atMs, Math.floor(this.#clock.wallMs())) };
    const [pendingKey, actionKey] = [PENDING_PREFIX + action.id, ACTIONS_PREFIX + action.id];
    const untilMs = this.#clock.nowMs() + WAIT_MS;
    let isPending = false;
    do {
      if ((await this.#read(pendingKey)) !== undefined) {
        isPending = true;
        await pause(POLL_MS);
        continue;
      }
      const entry = await this.#read(actionKey);
      const result = entry && toRecord(entry)?.result;
      if (result !== undefined && isPending) return result;
      if (result !== undefined && isDone(result)) return { ...result, outcome: 'repeated' };
      const conditions = [isAsRead(pendingKey, undefined), isAsRead(actionKey, entry)];
      isPending = (await this.#store.write(conditions, [toPendingWrite(action)])).kind === 'written';
    } while (this.#clock.nowMs() < untilMs);
    return { outcome: 'pending' };
  }

  /** Returns all applied changes and write-offs, oldest first. */
  async history(): Promise<HistoryRecord[]> {
    const readings = await Promise.all([
      this.#store.read(ACTIONS_PREFIX),
      this.#store.read(WRITE_OFFS_PREFIX),
    ]);
    const records = inOrder(readings.flatMap(({ entries }) => entries)).flatMap<HistoryRecord>(
      (entry) => toRecord(entry) ?? parseWriteOff(parseJsonMap(entry.value)) ?? [],
    );
    return records.filter(({ result }) => isDone(result));
  }

  /** Calls `work` repeatedly while any change is pending. Returns a function that stops this. */
  whilePending(work: () => Promise<void>): () => void {
    return whilePending(this.#store, PENDING_PREFIX, work);
  }

  /** The pending changes, oldest first. Invalid entries are deleted, or every replica would wait for them forever. */
  async pending(): Promise<PendingAction[]> {
    const pending: PendingAction[] = [];
    for (const entry of inOrder((await this.#store.read(PENDING_PREFIX)).entries)) {
      const action = parseBudgetAction(parseJsonMap(entry.value));
      if (action !== undefined) pending.push({ act: action, entry });
      else await this.#store.write([isAsRead(entry.key, entry)], [{ kind: 'delete', key: entry.key }]);
    }
    return pending;
  }

  /**
   * Records the result of a pending change. Returns false if `fence` does not hold, or another replica recorded it
   * first.
   */
  async recordResult(
    { act: action, entry }: PendingAction,
    result: BudgetResult,
    fence: WriteCondition,
  ): Promise<boolean> {
    const { kind } = await this.#store.write(
      [fence, isAsRead(entry.key, entry)],
      [
        { kind: 'delete', key: entry.key },
        { kind: 'put', key: ACTIONS_PREFIX + action.id, value: JSON.stringify({ act: action, result }) },
      ],
    );
    return kind === 'written';
  }

  async #read(key: string): Promise<StoreEntry | undefined> {
    return (await this.#store.read(key)).entries.find((entry) => entry.key === key);
  }
}

function toRecord({ value }: StoreEntry): BudgetRecord | undefined {
  return parseBudgetRecord(parseJsonMap(value));
}

function inOrder(entries: readonly StoreEntry[]): StoreEntry[] {
  return entries.toSorted((a, b) => a.modRevision - b.modRevision);
}
