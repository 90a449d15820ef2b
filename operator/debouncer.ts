// Collects a burst of items, so that one fault or command causes one report instead of thousands.

import type { Clock, Timer } from '../lib/runtime/clock.ts';

/** A group is reported once it has had no new item for this long, or at the latest after MAX_WAIT_MS. */
const QUIET_MS = 2_000;
const MAX_WAIT_MS = 30_000;

type Group<Item> = {
  readonly items: Item[];
  quiet?: Timer;
  readonly latest: Timer;
};

/** Groups items by key. Its timers do not keep the process alive, so call `flush` at shutdown. */
export class Debouncer<Item> {
  readonly #clock: Clock;
  readonly #report: (items: readonly Item[]) => void;
  readonly #groups = new Map<string, Group<Item>>();

  /** `report` receives the items of one key, oldest first. It must not throw. */
  constructor(report: (items: readonly Item[]) => void, clock: Clock) {
    this.#clock = clock;
    this.#report = report;
  }

  add(key: string, item: Item): void {
    const endAfter = (waitMs: number) => this.#clock.after(waitMs, () => this.#end(key)).unref();
    const group = this.#groups.getOrInsertComputed(key, () => ({
      items: [],
      latest: endAfter(MAX_WAIT_MS),
    }));
    group.items.push(item);
    group.quiet?.cancel();
    group.quiet = endAfter(QUIET_MS);
  }

  /** Reports all groups now. */
  flush(): void {
    for (const key of this.#groups.keys()) this.#end(key);
  }

  #end(key: string): void {
    const group = this.#groups.get(key);
    if (group === undefined) return;
    this.#groups.delete(key);
    group.quiet?.cancel();
    group.latest.cancel();
    this.#report(group.items);
  }
}
