// Extra amounts and resets at a control plane, in etcd below /flyball/v1/budgets/:
//
//   asked/ID   an act that any replica has taken, until the owner of its budget has done it
//   acts/ID    the act and what came of it. Written by that owner, once the budget is saved.

import { setTimeout as pause } from 'node:timers/promises';
import {
  type BudgetAct,
  type BudgetRecord,
  type BudgetResult,
  isDone,
  parseBudgetAct,
  parseBudgetRecord,
} from '../../core/extra/budget-act.ts';
import type { Clock } from '../../runtime/clock.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { type Change, type Condition, type Entry, isAsRead, KEY_PREFIX, type Store } from '../store/store.ts';

const ASKED_PREFIX = `${KEY_PREFIX}v1/budgets/asked/`;
export const ACTS_PREFIX = `${KEY_PREFIX}v1/budgets/acts/`;

/** Less than a command waits for its answer. */
const WAIT_MS = 3_500;
const LOOK_MS = 20;

/** An act that waits for its owner. */
export type AskedAct = { readonly act: BudgetAct; readonly entry: Entry };

/** Leaves an act for the owner of its budget. */
export function toAsked(act: BudgetAct): Change {
  return { kind: 'put', key: ASKED_PREFIX + act.id, value: JSON.stringify(act) };
}

/** Every method rejects with the Problems of the store. */
export class BudgetRegister {
  readonly #store: Store;
  readonly #clock: Clock;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Has the owner of the budget do it, whichever replica that is. An id that was done is never done again. After `pending`, or a
   * rejection, it may still happen.
   */
  async act(given: BudgetAct): Promise<BudgetResult> {
    // Once its key has forgotten an act, all that are older count as expired: after one from the future, every one.
    const act = { ...given, atMs: Math.min(given.atMs, Math.floor(this.#clock.wallMs())) };
    const [askedKey, actKey] = [ASKED_PREFIX + act.id, ACTS_PREFIX + act.id];
    const untilMs = this.#clock.nowMs() + WAIT_MS;
    let isAsked = false;
    do {
      if ((await this.#read(askedKey)) !== undefined) {
        isAsked = true;
        await pause(LOOK_MS);
        continue;
      }
      const entry = await this.#read(actKey);
      const result = entry && toRecord(entry)?.result;
      if (result !== undefined && isAsked) return result;
      if (result !== undefined && isDone(result)) return { ...result, outcome: 'repeated' };
      const conditions = [isAsRead(askedKey, undefined), isAsRead(actKey, entry)];
      isAsked = (await this.#store.write(conditions, [toAsked(act)])).kind === 'written';
    } while (this.#clock.nowMs() < untilMs);
    return { outcome: 'pending' };
  }

  /** Every act that was done, the oldest first. */
  async history(): Promise<BudgetRecord[]> {
    const { entries } = await this.#store.read(ACTS_PREFIX);
    const records = inOrder(entries).flatMap((entry) => toRecord(entry) ?? []);
    return records.filter(({ result }) => isDone(result));
  }

  /** Says whether any act waits, as soon as that is known and after each change. Returns how to end that. */
  follow(changed: (isAsked: boolean) => void): () => void {
    return this.#store.follow(ASKED_PREFIX, ({ entries }) => changed(entries.length > 0));
  }

  /** The acts that wait, the oldest first. What is no act is deleted: every replica would wait for it for ever. */
  async asked(): Promise<AskedAct[]> {
    const asked: AskedAct[] = [];
    for (const entry of inOrder((await this.#store.read(ASKED_PREFIX)).entries)) {
      const act = parseBudgetAct(parseJsonMap(entry.value));
      if (act !== undefined) asked.push({ act, entry });
      else await this.#store.write([isAsRead(entry.key, entry)], [{ kind: 'delete', key: entry.key }]);
    }
    return asked;
  }

  /** Ends the wait of an act, if `fence` holds. False where it does not, or somebody else has. */
  async answer({ act, entry }: AskedAct, result: BudgetResult, fence: Condition): Promise<boolean> {
    const { kind } = await this.#store.write(
      [fence, isAsRead(entry.key, entry)],
      [
        { kind: 'delete', key: entry.key },
        { kind: 'put', key: ACTS_PREFIX + act.id, value: JSON.stringify({ act, result }) },
      ],
    );
    return kind === 'written';
  }

  async #read(key: string): Promise<Entry | undefined> {
    return (await this.#store.read(key)).entries.find((entry) => entry.key === key);
  }
}

function toRecord({ value }: Entry): BudgetRecord | undefined {
  return parseBudgetRecord(parseJsonMap(value));
}

function inOrder(entries: readonly Entry[]): Entry[] {
  return entries.toSorted((a, b) => a.modRevision - b.modRevision);
}
