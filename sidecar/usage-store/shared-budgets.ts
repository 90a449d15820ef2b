// The budgets that all runs of one user spend together. The folder is touched only once there are budgets.

import type { DueUse, FindUse, UseRecord } from '../../core/key/durable-use.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { SharedSpending } from '../call/use-persistence.ts';
import { SharedUseStore } from './shared-use-store.ts';
import type { SaverObserver } from './use-saver.ts';

/** Stores a governor's budget spending in a shared folder. */
export class SharedBudgets implements SharedSpending {
  readonly #clock: Clock;
  readonly #observer: SaverObserver;
  #store: SharedUseStore | undefined;
  #isFailing = false;

  constructor(clock: Clock, observer: SaverObserver) {
    this.#clock = clock;
    this.#observer = observer;
  }

  get isOn(): boolean {
    return this.#store !== undefined;
  }

  /** Did the last step fail? */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** Starts to use the budgets in this folder. Throws the Problems of `openUseDatabase`. */
  open(directory: string): void {
    this.#store ??= new SharedUseStore(directory, this.#clock);
  }

  load(): readonly UseRecord[] {
    return this.#try(() => this.#store?.load()) ?? [];
  }

  begin(adopt: Parameters<SharedSpending['begin']>[0]): boolean {
    const store = this.#store;
    if (store === undefined) return false;
    let isBegun = false;
    // After the step has begun, an unreadable budget does not abort it. Calls under that budget are denied.
    const find: FindUse = (name) => (isBegun ? this.#try(() => store.find(name)) : store.find(name));
    this.#try(() => {
      store.begin((isChanged) => adopt(find, isChanged));
      isBegun = true;
    });
    return isBegun;
  }

  end(due: DueUse | undefined): boolean {
    const isSaved = this.#try(() => {
      this.#store?.end(due);
      return true;
    });
    // A step that writes nothing succeeds on a full disk too.
    if (isSaved && due !== undefined && this.#isFailing) {
      this.#isFailing = false;
      this.#observer.recovered();
    }
    return isSaved === true;
  }

  close(): void {
    this.#store?.close();
    this.#store = undefined;
  }

  #try<T>(step: () => T): T | undefined {
    try {
      return step();
    } catch (error) {
      this.#observer.failed(error, !this.#isFailing);
      this.#isFailing = true;
      return undefined;
    }
  }
}
